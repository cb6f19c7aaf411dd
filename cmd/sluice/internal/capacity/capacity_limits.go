package capacity

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// limitGain is how much faster other settings must make a stage to be named. Less may be noise.
const limitGain = 1.5

// limit is a stage that its settings hold back, as a second measurement has shown.
type limit struct {
	Path     string    `json:"path"`
	Stage    string    `json:"stage"`
	Name     string    `json:"name"`
	Settings []setting `json:"settings"`
	Now      float64   `json:"recordsPerSecond"`
	Then     float64   `json:"relaxedRecordsPerSecond"`
}

// setting is a property with its value in the file, and the one that was tried.
type setting struct {
	Component string `json:"component"`
	Property  string `json:"property"`
	Value     int    `json:"value"`
	Tried     int    `json:"tried"`
}

func (l limit) String() string {
	var now, tried []string
	for _, s := range l.Settings {
		now, tried = append(now, fmt.Sprintf("%s.%s = %d", s.Component, s.Property, s.Value)), append(tried, strconv.Itoa(s.Tried))
	}
	return fmt.Sprintf("%s: %s %s is limited by %s; with %s it does %s records/s instead of %s",
		l.Path, l.Stage, l.Name, strings.Join(now, ", "), strings.Join(tried, ", "), figure(l.Then), figure(l.Now))
}

// limitJobs measure again, with relaxed settings, the stages of which one is not enough for
// the asked rate. limits[i] is what jobs[i] tries.
func (r *capacityRun) limitJobs(ways []way, done []measuredStage) (limits []limit, jobs []capacityJob) {
	for _, p := range done {
		i := slices.IndexFunc(ways, func(w way) bool { return w.name == p.Path })
		if i < 0 || needed(r.asked.Rate, p.PerSecond, calm) < 2 {
			continue
		}
		w, settings := relax(ways[i], p.Stage, p.Name)
		for _, j := range r.wayJobs(w) {
			if len(settings) > 0 && j.stage.Stage == p.Stage && j.stage.Name == p.Name {
				limits, jobs = append(limits, limit{p.Path, p.Stage, p.Name, settings, p.PerSecond, 0}), append(jobs, j)
			}
		}
	}
	return limits, jobs
}

// confirmed keeps the limits without which a stage was clearly faster.
func confirmed(limits []limit, again []measuredStage) []limit {
	all := []limit{}
	for i, l := range limits {
		if l.Then = again[i].PerSecond; l.Then >= limitGain*l.Now {
			all = append(all, l)
		}
	}
	return all
}

// relax returns w without the settings that may hold back one of its stages, and those settings.
func relax(w way, stage, name string) (way, []setting) {
	var all []setting
	// For a tried value of 0, which is no limit, any other is one.
	set := func(c *topologies.Component, property string, tried int) {
		if _, has := c.Kind.Property(property); !has {
			return
		}
		if value := c.Settings.Afresh().Int(property); value > 0 && (value < tried || tried == 0) {
			all = append(all, setting{c.Name, property, value, tried})
			*c = changed(*c, map[string]string{property: strconv.Itoa(tried)})
		}
	}
	w.sources, w.sinks = slices.Clone(w.sources), slices.Clone(w.sinks)
	for category, ends := range map[string][]topologies.Component{"source": w.sources, "sink": w.sinks} {
		for i := range ends {
			c := &ends[i]
			own := stage == category && c.Name == name
			if own {
				if set(c, "maxEventsPerSecond", 0); len(all) > 0 {
					return w, all // a rate limit hides any other
				}
				set(c, "hdfs.rollCount", 0)
				set(c, "hdfs.rollSize", 128<<20)
			}
			if own || stage == "channel" { // a channel commits, and fsyncs, once per batch
				set(c, c.Kind.BatchProperty, usualBatch)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b setting) int { return strings.Compare(a.Component, b.Component) })
	// A batch must fit into a transaction.
	if stage == "channel" || slices.ContainsFunc(all, func(s setting) bool { return s.Tried == usualBatch }) {
		set(&w.channel, "transactionCapacity", usualBatch)
		set(&w.channel, "capacity", 10*usualBatch)
	}
	return w, all
}

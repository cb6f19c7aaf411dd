package verdict

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/topologies/kinds"
	"github.com/sluicehq/sluice/topologies/load"
)

// listedMax bounds the faults that one sentence names.
const listedMax = 3

func (j *evaluation) explainDuplicates() report.Failure {
	var resent, redelivered []int
	for _, n := range slices.Sorted(maps.Keys(j.duplicated)) {
		if j.Events[n].Resent {
			resent = append(resent, n)
		} else {
			redelivered = append(redelivered, n)
		}
	}
	var why, fix []string
	if len(resent) > 0 {
		why = append(why, fmt.Sprintf("%s got no answer%s, so the sender sent them again\n  %s", events(len(resent)), j.during(resent), j.which(resent, j.duplicated)))
		fix = append(fix, "a source that acknowledges is at least once; only one that rereads (TAILDIR, spooldir, Kafka) into a file channel is exactly once")
	}
	if len(redelivered) > 0 {
		because, remedy := redelivery(j.duplicated[redelivered[0]])
		why = append(why, fmt.Sprintf("%s delivered again: %s\n  %s", events(len(redelivered)), because, j.which(redelivered, j.duplicated)))
		fix = append(fix, remedy)
	}
	fix = append(fix, `or allow for them under "duplicates", and remove them downstream by an id in the event`)
	return report.Failure{Why: strings.Join(why, "\n"), Fix: strings.Join(fix, "\n")}
}

// redelivery finds the first stage on the way to d that is only at least once (docs/start/guarantees.md).
func redelivery(d *Destination) (why, fix string) {
	stages := d.stages()
	for _, s := range stages {
		if s.is(kinds.Sink) && !s.Kind.Has(kinds.ExactlyOnce) {
			why = fmt.Sprintf("%s (%s) is at least once: it repeats a batch that it had sent and not committed", s, s.Kind.Name)
			fix = fmt.Sprintf("a smaller batch size on %s means fewer duplicates; only file_roll, hdfs, elasticsearch and hbase sinks avoid them", s)
			if s.is(kinds.Sink, "kafka") {
				fix = fmt.Sprintf("%s is exactly once only as the single sink of a file channel, into its own cluster (this-node:9092)", s)
			}
			return why, fix
		}
	}
	for _, s := range stages {
		if s.is(kinds.Channel) && !s.Kind.Has(kinds.ExactlyOnce) {
			return fmt.Sprintf("%s (%s) does not store its position together with the sink's, so events are repeated after a restart", s, s.Kind.Name),
				"use a file channel" + change(s, "file")
		}
	}
	return "every stage on their way should be exactly once", "run it again with --keep, and report it as a bug"
}

func (j *evaluation) explainOrder() report.Failure {
	late := slices.Sorted(maps.Keys(j.late))
	d := j.late[late[0]]
	f := report.Failure{Why: "no stage on their way should reorder events", Fix: "run it again with --keep, and report it as a bug"}
	switch stage, ok := reorders(d); {
	case ok && severalInstances(stage):
		f.Why, f.Fix = fmt.Sprintf("the instances of %s take batches from one channel in parallel", stage), "run one instance"
	case ok && stage.is(kinds.Source) && !stage.is(kinds.Source, "kafka"):
		f.Why, f.Fix = fmt.Sprintf("the selector of %s spreads a key over several channels", stage), "use a multiplexing selector on a header that holds the key"
	case ok:
		f.Why = fmt.Sprintf("%s uses a topic, which keeps order only within a partition", stage)
		f.Fix = `give the events a header "key" (load: headers: {key: "{{key}}"}), or the topic one partition`
	case len(d.paths) > 1:
		f.Why, f.Fix = fmt.Sprintf("events take several ways to %s, and a batch that fails on one is overtaken on another", d), "use one sink on each channel"
	case slices.ContainsFunc(late, func(n int) bool { return j.Events[n].Resent }):
		f.Why, f.Fix = "a request that got no answer was stored after later ones", "use a source that rereads (TAILDIR, spooldir, Kafka)"
	}
	f.Why += "\n  " + j.which(late, j.late)
	return f
}

// reorders finds a stage that runs events of one key in parallel. A topic comes last, since
// it may have only one partition.
func reorders(d *Destination) (Stage, bool) {
	stages := d.stages()
	i := slices.IndexFunc(stages, func(s Stage) bool {
		return severalInstances(s) || s.is(kinds.Source) && selectorOf(s.Settings.Afresh()) == "load_balancing"
	})
	if i < 0 {
		i = slices.IndexFunc(stages, func(s Stage) bool { return s.Kind.Has(kinds.KafkaClient | kinds.NeedsBroker) })
	}
	if i < 0 {
		return Stage{}, false
	}
	return stages[i], true
}

func severalInstances(s Stage) bool { return s.Instances.Text != "" && s.Instances.Text != "1" }

// change shows the line that gives a component another type, in the form of the user's file.
func change(s Stage, kind string) string {
	pos := s.Pos
	if v, ok := s.Settings.Value("type"); ok && v.Pos.Line > 0 {
		pos = v.Pos
	}
	line := fmt.Sprintf("%s.%ss.%s.type = %s", s.Agent, s.Kind.Category, s.Name, kind)
	if load.IsYAML(pos.File) {
		line = fmt.Sprintf("%s: {type: %s}", s.Name, kind)
	}
	text := fmt.Sprintf(" (%s:%d):\n  %s", pos.File, pos.Line, line)
	if next, ok := kinds.Lookup(s.Kind.Category, kind); ok && s.is(kinds.Channel) {
		var surplus []string
		for _, name := range slices.Sorted(maps.Keys(s.Settings.Values())) {
			if _, known := next.Property(name); !known && name != "type" {
				surplus = append(surplus, name)
			}
		}
		if len(surplus) > 0 {
			text += "\n  and remove " + strings.Join(surplus, ", ")
		}
	}
	return text
}

// which names the events, which are in ascending order, and where they were due.
func (j *evaluation) which(numbers []int, where map[int]*Destination) string {
	first, last := numbers[0], numbers[len(numbers)-1]
	var destinations []*Destination
	for _, n := range numbers {
		if !slices.Contains(destinations, where[n]) {
			destinations = append(destinations, where[n])
		}
	}
	if first == last {
		return fmt.Sprintf("event %d, created at %s, for %s", first, seconds(j.Events[first].Created), join(destinations))
	}
	span := "between %d and %d"
	if last-first+1 == len(numbers) {
		span = "%d to %d"
	}
	return fmt.Sprintf("events "+span+", created from %s to %s, for %s", first, last,
		seconds(j.Events[first].Created), seconds(j.Events[last].Created), join(destinations))
}

func list(faults []*Fault) string {
	if len(faults) > listedMax {
		return fmt.Sprintf("%s and %d later faults", faults[0], len(faults)-1)
	}
	return join(faults)
}

func join[T fmt.Stringer](all []T) string {
	names := make([]string, len(all))
	for i, v := range all {
		names[i] = v.String()
	}
	return strings.Join(names, " and ")
}

package verdict

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/topologies"
)

// Filtering is what the interceptors and the selector of one source have dropped.
type Filtering struct {
	Part   string
	Events int64
	// Since is the source's latest start. The count may lack events from before.
	Since time.Time
	Rules []string // such as "i1: 40"
}

// On describes it for the node that runs the source.
func (f Filtering) On(node string) string {
	since := f.Since.Format(time.RFC3339)
	if f.Events == 0 {
		return fmt.Sprintf("any events that %s on %s filtered out before it started at %s; there were none since", f.Part, node, since)
	}
	return fmt.Sprintf("%s on %s filtered out at least %s (%s) since %s; to read them again, see sluice source rewind",
		f.Part, node, plural.Count(f.Events, "event"), strings.Join(f.Rules, ", "), since)
}

// FilteredBefore returns the Filtering of the sources that plan replaces. s is from before it is applied.
// A source whose rules change is there even with a count of 0, which may follow from a restart.
func FilteredBefore(s Snapshot, plan topologies.Plan) []Filtering {
	return filtered(s, plan, topologies.Change.Before)
}

// FilteredAfter returns the Filtering of the sources that plan has started, if they have dropped events.
func FilteredAfter(s Snapshot, plan topologies.Plan) []Filtering {
	return slices.DeleteFunc(filtered(s, plan, topologies.Change.Part), func(f Filtering) bool { return f.Events == 0 })
}

func filtered(s Snapshot, plan topologies.Plan, partOf func(topologies.Change) string) (all []Filtering) {
	sources := sourcesByPart(s)
	for _, c := range plan.Changes {
		source, runs := sources[partOf(c)]
		if !runs || c.Action == topologies.Keep {
			continue
		}
		f := Filtering{Part: partOf(c), Since: source.Started}
		for _, rule := range slices.Sorted(maps.Keys(source.Dropped)) {
			if events := source.Dropped[rule]; events > 0 && !strings.HasPrefix(rule, "optional channel ") { // those are copies
				f.Events += events
				f.Rules = append(f.Rules, fmt.Sprintf("%s: %d", rule, events))
			}
		}
		if f.Events > 0 || edits(plan, c, filtering.MatchString) {
			all = append(all, f)
		}
	}
	return all
}

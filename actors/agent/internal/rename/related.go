package rename

import (
	"slices"

	"github.com/sluicehq/sluice/topologies"
)

// Related reports whether next looks like a version of old: one of its agents reads and writes
// some of what an agent of old does. Without agents on one side, a common topic or subject counts.
func Related(old, next *topologies.Topology) bool {
	if len(old.Agents) == 0 || len(next.Agents) == 0 {
		return overlap(declared(old), declared(next))
	}
	for i := range old.Agents {
		before := describe(&old.Agents[i], old)
		for j := range next.Agents {
			after := describe(&next.Agents[j], next)
			reads := sharesInput(before, after) || slices.Equal(before.inputs(), after.inputs())
			if reads && (sharesOutput(before, after) || sameOutputs(before, after)) {
				return true
			}
		}
	}
	return false
}

func declared(t *topologies.Topology) (names []string) {
	for _, topic := range t.Topics {
		names = append(names, "topic/"+topic.Name)
	}
	for _, s := range t.Schemas {
		names = append(names, "schema/"+s.Subject)
	}
	return names
}

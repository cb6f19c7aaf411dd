package rename

import (
	"maps"
	"slices"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// matchAgents finds the predecessors of next. own are the agents of known that their topology has
// defined last. Of the others, only those in idle may be renamed: nothing runs with their state.
func matchAgents(known, own, idle, next []*Agent) *pairing[*Agent] {
	shapes := map[*Agent]string{}
	for _, a := range slices.Concat(own, next) {
		shapes[a] = hashWith("", slices.Collect(maps.Values(newGraph(a).shape)))
	}
	sameShape := func(old, next *Agent) bool { return shapes[old] == shapes[next] }
	removed := filter(idle, func(a *Agent) bool { return a.Removed })
	p := newPairing(next)
	p.apply(
		p.among(own, all(sameName, sameShape)),
		p.among(own, sameShape),
		p.among(slices.Concat(own, idle), sameID),
		p.among(own, all(sameName, sharesInput, sharesOutput)),
		p.among(own, all(sameInputs, sameOutputs)),
		p.among(own, all(sameName, sharesInput)),
		p.among(own, sameName),
		p.among(own, all(sharesInput, sharesOutput)),
		p.among(own, all(undecided, sameComponentNames, sharesInput)),
		p.among(own, all(undecided, sameComponentNames, sharesOutput)),
		p.among(known, sameName),
		p.among(removed, hadName),
		p.among(removed, all(sameInputs, sameOutputs)),
	)
	return p
}

// undecided holds unless the cluster has compared the two. A host whose labels have changed sees
// one agent go and another come, which is no rename.
func undecided(_, next *Agent) bool { return next.ID == "" }

// inputs are what the sources of a read, and its channels that are topics.
func (a *Agent) inputs() []string {
	return endpointsOf(slices.Concat(a.present(kinds.Source), a.present(kinds.Channel)))
}

// outputs are where the sinks of a write. Where that is unknown, as for a plugin, any property may say it.
func (a *Agent) outputs() (all []string) {
	for _, sink := range a.present(kinds.Sink) {
		if all = append(all, sink.Endpoints...); len(sink.Endpoints) == 0 {
			all = append(all, sink.Settings)
		}
	}
	slices.Sort(all)
	return all
}

func sharesInput(old, next *Agent) bool { return overlap(old.inputs(), next.inputs()) }

func sharesOutput(old, next *Agent) bool { return overlap(old.outputs(), next.outputs()) }

func sameInputs(old, next *Agent) bool {
	return len(old.inputs()) > 0 && slices.Equal(old.inputs(), next.inputs())
}

func sameOutputs(old, next *Agent) bool { return slices.Equal(old.outputs(), next.outputs()) }

func sameComponentNames(old, next *Agent) bool {
	names := func(a *Agent) (all []string) {
		for _, c := range a.Components {
			if !c.Removed {
				all = append(all, string(c.Category)+"/"+c.Name)
			}
		}
		slices.Sort(all)
		return all
	}
	return slices.Equal(names(old), names(next))
}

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

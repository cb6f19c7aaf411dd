package controller

import (
	"cmp"
	"encoding/json"
)

// deploymentIDs are the IDs that agents and sinks keep through renames, by "agent/A" and
// "agent/A/sink/K". They are read from Deployment.Text.
type deploymentIDs map[string]string

func idsOf(d *Deployment) deploymentIDs {
	var text struct {
		IDs deploymentIDs `json:"ids"`
	}
	_ = json.Unmarshal([]byte(d.Text), &text) // a text of another form has no renames
	return text.IDs
}

func (ids deploymentIDs) agent(name string) string { return cmp.Or(ids["agent/"+name], name) }

func (ids deploymentIDs) sink(s SinkID) SinkID {
	return SinkID{ids.agent(s.Agent), cmp.Or(ids["agent/"+s.Agent+"/sink/"+s.Sink], s.Sink)}
}

// followRenames keeps the renamed agents of next on their nodes, where their state is, and
// renamed sinks at their scale.
func (m *machine) followRenames(old, next *Deployment) {
	before, after := idsOf(old), idsOf(next)
	agents, sinks := map[string]string{}, map[SinkID]SinkID{} // the new names, by ID
	for _, a := range next.Agents {
		agents[after.agent(a.Name)] = a.Name
		for _, sink := range a.Sinks {
			sinks[after.sink(SinkID{a.Name, sink})] = SinkID{a.Name, sink}
		}
	}
	var removals, additions []change // in that order, since two may swap their names
	for _, a := range m.now().assigned {
		name, stays := agents[before.agent(a.Agent)]
		if a.Topology != old.Name || !stays || name == a.Agent {
			continue
		}
		moved := a
		moved.Agent, moved.Epoch = name, 0
		removals = append(removals, change{Assigned: &Assignment{Topology: a.Topology, Agent: a.Agent, Instance: a.Instance}})
		additions = append(additions, change{Assigned: &moved})
		if pauses := m.now().Pauses(a); pauses != "" {
			removals = append(removals, change{Configs: &configsSet{Resource: pausesOf(a)}})
			additions = append(additions, change{Configs: &configsSet{pausesOf(moved), map[string]string{pausedKey: pauses}}})
		}
	}
	for _, a := range old.Agents {
		for _, sink := range a.Sinks {
			from := SinkID{a.Name, sink}
			to, stays := sinks[before.sink(from)]
			if instances := m.now().sinks[from]; stays && to != from && instances > 0 {
				removals = append(removals, change{Sink: &sinkScaled{from, 0}})
				additions = append(additions, change{Sink: &sinkScaled{to, instances}})
			}
		}
	}
	for _, c := range append(removals, additions...) {
		m.stage(c)
	}
}

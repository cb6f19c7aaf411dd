//go:build long

package clusterstate

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
)

// addInstance adds an agent whose one sink writes 10 events a second to a topic.
func (s *Snapshot) addInstance(node, kind, topic string, failures ...admin.Failure) {
	status := agent.Status{Name: "a", Topology: "t", Sinks: []agent.SinkStatus{{Part: agent.Part{Name: "k", Kind: kind}}}}
	agents, failures := describeAgents(Local{Node: admin.NodeState{Name: node}, Agents: []agent.Status{status}, Failures: failures}, time.Now())
	agents[0].Components[0].OutRate, agents[0].Components[0].Topics = 10, []string{topic}
	s.Agents, s.Failures = append(s.Agents, agents...), append(s.Failures, failures...)
}

func TestMergeSumsRatesAndKeepsTheWorstState(t *testing.T) {
	s := &Snapshot{Topics: []Topic{{TopicState: admin.TopicState{ID: "topic:x", Name: "x"}}, {TopicState: admin.TopicState{ID: "topic:y", Name: "y"}}}}
	refused := admin.Failure{Condition: admin.Condition{Health: admin.HealthError, Reason: "refused"}, Path: "agent/a/sink/k"}
	s.addInstance("n1", "kafka", "x", refused)
	s.addInstance("n2", "kafka", "x")
	s.addInstance("n3", "kafka", "y", refused)
	s.addInstance("n4", "avro", "") // the same names for something else

	o := s.Overview(admin.OverviewQuery{Limit: 10, Merge: true})
	a, k := o.Agents[0], o.Agents[0].Components[0]
	if len(o.Agents) != 2 || a.Instances != 3 || k.Unhealthy != 2 || k.Condition != refused.Condition || k.OutRate != 30 {
		t.Errorf("got the agents %+v", o.Agents)
	}
	if want := []admin.FlowEdge{{From: k.ID, To: "topic:x", Rate: 20, Topic: "x", Lag: 0}, {From: k.ID, To: "topic:y", Rate: 10, Topic: "y", Lag: 0}}; !slices.Equal(o.Edges, want) {
		t.Errorf("got the edges %v, want %v", o.Edges, want)
	}
	if len(o.Failures) != 1 || o.Failures[0].Others != 1 || o.Totals.Failures != 1 {
		t.Errorf("got the failures %+v, want one that counts the other", o.Failures)
	}
	if plain := s.Overview(admin.OverviewQuery{}); len(plain.Agents) != 4 || plain.Agents[0].Components[0].OutRate != 10 {
		t.Errorf("merging has changed the shared snapshot: %+v", plain.Agents)
	}
}

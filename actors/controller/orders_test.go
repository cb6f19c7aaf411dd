package controller

import (
	"testing"
	"time"
)

// restarted is a controller that has only a snapshot of m.
func restarted(m *machine) *machine {
	return newMachine(m.settings, emptyImage().after(m.now().changes(), 1000))
}

func TestDrainsAndRemovalsLastUntilTheyAreEnded(t *testing.T) {
	in := Input{NewID: newID}
	for event, happen := range map[string]func(*machine){
		"restart":  func(m *machine) { m.decide(RegisterBroker{Broker: Broker{Node: 2, Store: "old", Incarnation: 2}}, in) },
		"new disk": func(m *machine) { m.decide(RegisterBroker{Broker: Broker{Node: 2, Store: "new", Incarnation: 2}}, in) },
		"outage": func(m *machine) {
			b, _ := m.now().Broker(2)
			b.State = Fenced
			m.stage(change{Broker: &b})
			now := time.Now()
			newLiveness(now).step(m, 2, nil, now.Add(backAfter))
		},
	} {
		for _, c := range []struct {
			orders []Drain
			want   State
		}{
			{[]Drain{{Node: 2}}, Alive}, // by the node itself, as it stops
			{[]Drain{{Node: 2, Lasting: true}, {Node: 2}}, Draining},
			{[]Drain{{Node: 2, Lasting: true}, {Node: 2, Off: true}}, Alive},
			{[]Drain{{Node: 2, Remove: true}}, Draining},
		} {
			m := newMachine(Settings{}, imageOf("", ""))
			m.decide(RegisterBroker{Broker: Broker{Node: 2, Store: "old", Incarnation: 1}}, in)
			for _, order := range c.orders {
				m.decide(order, in)
			}
			m = restarted(m)
			happen(m)
			if b, _ := m.now().Broker(2); b.State != c.want {
				t.Errorf("%+v, then %s: the node is %s, want %s", c.orders, event, b.State, c.want)
			}
		}
	}
}

func TestPausesLastAsLongAsTheirInstance(t *testing.T) {
	m := newMachine(Settings{}, imageOf("", ""))
	m.decide(DeployTopology{Deployment: Deployment{Name: "shop", Text: "x", Agents: []Agent{{Name: "web"}}}}, Input{})
	first := m.now().assigned[0]
	if err := m.alter(Alteration{Resource: pausesOf(first), Ops: []ConfigOp{{Value: new("sink")}}}); err != nil {
		t.Fatal(err)
	}
	m.decide(Drain{Node: first.Node}, Input{})
	m = restarted(m)
	if moved := m.now().assigned[0]; moved.Node == first.Node || m.now().Pauses(moved) != "sink" {
		t.Errorf("after a drain of node %d, %+v has the pauses %q", first.Node, moved, m.now().Pauses(moved))
	}
	m.decide(DeployTopology{Deployment: Deployment{Name: "shop"}}, Input{})
	if got := m.now().Pauses(first); got != "" {
		t.Errorf("an undeployed agent has the pauses %q", got)
	}
}

func TestScalingTakesThePlaceOfAPendingShrink(t *testing.T) {
	id := TopicID{1}
	for count, want := range map[int32]string{1: "4=0,-1,-1,-1 1", 2: "4=0,0,7,-1 2", 4: "", 8: "4=-1,-1,-1,-1 8"} {
		m := newMachine(Settings{}, imageOf(""))
		m.stage(change{Topic: &topicMade{Name: "orders", ID: id, Ordered: true, Replicas: [][]int32{{1}, {1}, {1}, {1}}}})
		scale := func(to int32) {
			q := CreatePartitions{Topics: []MorePartitions{{Name: "orders", Count: to}}}
			if err := m.decide(q, Input{})[0].Err; err != nil {
				t.Fatal(err)
			}
		}
		scale(2)
		m.decide(PartitionSealed{Topic: id, Index: 2, Offset: 7}, Input{})
		scale(count)
		if topic := m.now().byID[id]; topic.Seals() != want || topic.Closed(2) {
			t.Errorf("to 2 and then %d partitions: generations %q, want %q; closed: %v", count, topic.Seals(), want, topic.Closed(2))
		}
	}
}

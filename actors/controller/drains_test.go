package controller

import (
	"fmt"
	"strings"
	"testing"
)

// operate applies steps such as "drain 1, restart 1", each on a controller that has just taken over.
func operate(t *testing.T, m *machine, steps string) *machine {
	t.Helper()
	in := Input{NewID: newID}
	for step := range strings.SplitSeq(steps, ", ") {
		var verb string
		var node int32
		if _, err := fmt.Sscan(step, &verb, &node); err != nil {
			t.Fatal(err)
		}
		m = restarted(m)
		b, _ := m.now().Broker(node)
		switch verb {
		case "drain":
			m.decide(Drain{Node: node, Lasting: true}, in)
		case "undrain":
			m.decide(Drain{Node: node, Off: true}, in)
		case "stop":
			m.decide(Drain{Node: node}, in)
		case "restart":
			b.Incarnation++
			m.decide(RegisterBroker{Broker: b}, in)
		case "register":
			m.decide(RegisterBroker{Broker: b}, in)
		case "lose":
			b.State = Fenced
			m.stage(change{Broker: &b})
			m.reviewDrains()
		default:
			t.Fatalf("unknown step %q", step)
		}
	}
	return m
}

func TestADrainWithNowhereToGoUsesDrainedNodesThatHaveRestarted(t *testing.T) {
	const two = "drain 1, stop 1, restart 1, drain 2, stop 2, restart 2"
	const three = two + ", drain 3, stop 3, restart 3"
	all := []int32{1, 2, 3}
	for _, c := range []struct {
		replicas    []int32
		steps, want string
	}{
		{all, two, "draining draining alive"},
		{all, two + ", drain 3", "fallback fallback draining"},
		{all, two + ", drain 3, undrain 3", "draining draining alive"},
		{all, two + ", stop 3", "fallback fallback draining"},
		{all, two + ", stop 3, restart 3", "draining draining alive"},
		{all, two + ", lose 3", "fallback fallback fenced"},
		{all, three, "fallback fallback fallback"},
		{all, three + ", drain 1", "draining fallback fallback"},
		{all, three + ", stop 1", "draining fallback fallback"},
		{all, three + ", register 1, restart 2", "fallback fallback fallback"},
		{all, three + ", undrain 1", "alive draining draining"},
		{all, three + ", " + three, "fallback fallback fallback"},
		{all, "drain 1, register 1, drain 2, drain 3", "draining draining draining"},
		{all, two + ", drain 1, drain 3", "draining fallback draining"},
		{[]int32{1, 2}, "drain 1, restart 1, drain 2", "fallback draining alive"},
		{[]int32{1, 3}, "drain 1, restart 1, drain 2", "draining draining alive"},
		{[]int32{1}, "drain 1, restart 1, drain 2", "draining draining alive"},
	} {
		m := operate(t, newMachine(Settings{}, imageOf("", "", "")), "restart 1, restart 2, restart 3")
		m.stage(change{Topic: &topicMade{Name: "orders", ID: TopicID{1}, Replicas: [][]int32{c.replicas}}})
		image := operate(t, m, c.steps).now()
		var states []string
		for _, b := range image.Brokers {
			if image.IsFallback(b) {
				states = append(states, "fallback")
			} else {
				states = append(states, b.State.String())
			}
		}
		if got := strings.Join(states, " "); got != c.want {
			t.Errorf("replicas on %v; %s: the nodes are %s, want %s", c.replicas, c.steps, got, c.want)
		}
	}
}

func TestAnAgentLeavesTheLastNodeOfARollingRestart(t *testing.T) {
	m := newMachine(Settings{}, imageOf("", ""))
	m.decide(DeployTopology{Deployment: Deployment{Name: "shop", Text: "x", Agents: []Agent{{Name: "web"}}}}, Input{})
	m = operate(t, m, "drain 1, restart 1, drain 2")
	if got := m.now().assigned[0].Node; got != 1 {
		t.Errorf("the agent is on node %d, want 1", got)
	}
}

func TestARefusalForLackOfNodesNamesTheDrains(t *testing.T) {
	m := newMachine(Settings{}, imageOf("", "", ""))
	m.stage(change{Topic: &topicMade{Name: "orders", ID: TopicID{1}, Replicas: [][]int32{{2, 3}}}})
	m = operate(t, m, "drain 1, restart 1")
	_, scaling := m.scale(ReplicaCount{Name: "orders", Factor: 3}, Input{})
	for _, err := range []error{scaling, m.drainNode(Drain{Node: 3, Remove: true}, Input{})} {
		if err == nil || !strings.Contains(err.Error(), "sluice cluster drain 1 --off") {
			t.Errorf("got %v, want the advice to end the drain", err)
		}
	}
	if err := operate(t, m, "undrain 1").drainNode(Drain{Node: 3, Remove: true}, Input{}); err != nil {
		t.Errorf("after following the advice: %v", err)
	}
}

package adminserver

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

func TestARolloutIsConfirmedOnlyWhenItsComponentsRunOnTheirNodes(t *testing.T) {
	// The agent runs on n2, which has this version and this state of the source.
	cluster := func(version int, state agent.State) []admin.Status {
		d := deploy.Deployed{Name: "shop", Version: 2, Agents: []string{"a"}, Nodes: map[string][]deploy.Host{"a": {{Node: 2, Name: "n2", State: "alive"}}}}
		n1 := admin.Status{Node: "n1", Kafka: &admin.KafkaStatus{Broker: 1}, Deployed: []deploy.Deployed{d}}
		d.Version = version
		source := agent.SourceStatus{Part: agent.Part{Name: "r", State: state, Failure: "port in use"}}
		return []admin.Status{n1, {Node: "n2", Kafka: &admin.KafkaStatus{Broker: 2}, Deployed: []deploy.Deployed{d},
			Agents: []agent.Status{{Name: "a", State: agent.Running, Sources: []agent.SourceStatus{source}}}}}
	}
	runs, fails := cluster(2, agent.Running), cluster(2, agent.Backoff)
	for name, c := range map[string]struct {
		first, then []admin.Status
		action      topologies.Action
		want        string
	}{
		"runs after a retry":   {fails, runs, topologies.Restart, "<nil>"},
		"fails once it runs":   {runs, fails, topologies.Start, "agent/a/source/r on n2: port in use"},
		"is never applied":     {runs[:1], cluster(1, agent.Running), topologies.Restart, "has not started this version"},
		"its node is silent":   {runs[:1], runs[:1], topologies.Restart, "does not answer"},
		"is replaced":          {fails, cluster(3, agent.Running), topologies.Restart, "changed by someone else"},
		"was failing all time": {fails, fails, topologies.Keep, "<nil>unchanged, and not running on n2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			next := c.first
			w := rolloutWatch{limit: 30 * time.Second, nodes: func(context.Context) (now []admin.Status) {
				now, next = next, c.then
				return now
			}}
			plan := topologies.Plan{Changes: []topologies.Change{{Agent: "a", Category: "source", Name: "r", Action: c.action}}}
			err := w.confirm(t.Context(), deploy.Rollout{Name: "shop", Version: 2, Plan: plan})
			if got := fmt.Sprint(err) + plan.Changes[0].Warning; !strings.Contains(got, c.want) {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
	noteNotRunning(&fails[1])
	if got := fails[1].Deployed[0].NotRunning; len(got) != 1 {
		t.Errorf("the topology lists %q as not running, want its source", got)
	}
}

func TestATopologyThatIsDownIsTheReasonWhyANodeIsNotReady(t *testing.T) {
	st := admin.Status{Store: admin.StoreStatus{Writable: true}, Deployed: []deploy.Deployed{{Name: "a", Down: true, ReloadError: "commands are not allowed"}}}
	reasons := st.Reasons()
	if st.Ready() || len(reasons) != 1 || reasons[0].Part != "topology/a" || !strings.Contains(reasons[0].Reason, "commands are not allowed") {
		t.Errorf("got ready %v, %+v; want it not ready because of topology/a", st.Ready(), reasons)
	}
}

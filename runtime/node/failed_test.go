package node_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/config"
)

func TestANodeIsNotReadyWhileALoopOfItsBrokerIsFailed(t *testing.T) {
	const path = "broker/metadata-reconciler"
	n := withKafka(t, t.TempDir(), func(c *config.Node) { c.AllowChaos = true })
	defer stop(t, n)
	until(t, "the node is ready", func() bool { return n.Status().Ready() })
	until(t, "the supervisor gives up", func() bool {
		_ = n.KillActor(path) // refused once it is FAILED
		actor, _ := n.ActorTree().Find(path)
		return actor.State == agent.Failed
	})
	if s := n.Status(); s.Ready() || !strings.Contains(s.Reasons()[0].Reason, path) {
		t.Errorf("ready: %v, for %v; want %s named", s.Ready(), s.Reasons(), path)
	}
	if s, err := n.Cluster(); err != nil || !strings.Contains(strings.Join(s.Problems(), "\n"), path) {
		t.Errorf("cluster health reports %q, %v; want %s named", s.Problems(), err, path)
	}
	if err := n.RestartActor(path); err != nil {
		t.Fatal(err)
	}
	until(t, "the node is ready again", func() bool { return n.Status().Ready() })
}

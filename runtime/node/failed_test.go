package node_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	deploys "github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/node"
)

func TestANodeIsNotReadyWhileOneOfItsServicesIsFailed(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	n := withKafka(t, dir, func(c *config.Node) {
		c.AllowChaos, c.Audit.Log, c.Scrub.Interval = true, config.AuditPath(dir), time.Hour
	})
	defer stop(t, n)
	d := deploys.NewDeployments(n.Agents, nil, "", slog.New(slog.DiscardHandler))
	if err := d.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	until(t, "the node is ready", func() bool { return n.Reporter.Status().Ready() })
	for _, path := range []string{"broker/metadata-reconciler", "deploy-reconciler", "audit-writer", "scrub", "watchdog", "broker/share/groups"} {
		failAndRestart(t, n, path)
	}
}

func failAndRestart(t *testing.T, n *node.Node, path string) {
	t.Helper()
	until(t, "the supervisor gives up on "+path, func() bool {
		_ = n.Actors.KillActor(path) // refused once it is FAILED
		actor, _ := n.Actors.ActorTree().Find(path)
		return actor.State == agent.Failed
	})
	if s := n.Reporter.Status(); s.Ready() || !strings.Contains(s.Reasons()[0].Reason, path) {
		t.Errorf("ready: %v, for %v; want %s named", s.Ready(), s.Reasons(), path)
	}
	if s, err := n.ClusterAdmin.Cluster(); err != nil || !strings.Contains(strings.Join(s.Problems(), "\n"), path) {
		t.Errorf("cluster health reports %q, %v; want %s named", s.Problems(), err, path)
	}
	if got := n.Reporter.Problems(); !slices.ContainsFunc(got, func(p health.Problem) bool { return p.NeedsRestart }) {
		t.Errorf("with %s FAILED, none of %+v needs a restart", path, got)
	}
	if err := n.Actors.RestartActor(path); err != nil {
		t.Fatal(err)
	}
	until(t, "the node is ready again", func() bool { return n.Reporter.Status().Ready() })
}

package node_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

// Its cluster may be running behind the server, and only its own directory be lost.
func TestANewNodeCreatesNoClusterWhileNATSIsAway(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_ = c.Close()
		}
	}()
	n, err := node.Open(node.Options{Config: config.Node{
		Name: "n1", Dir: t.TempDir(), Flush: "always", Cluster: config.Cluster{URL: "nats://" + l.Addr().String(), Bootstrap: []string{"n1"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer stop(t, n)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second) // longer than it looks for others
	defer cancel()
	if err := n.Serve(ctx); !errors.Is(err, context.DeadlineExceeded) || n.Cluster.ClusterID() != "" {
		t.Errorf("Serve returned %v with cluster %q, want it still waiting", err, n.Cluster.ClusterID())
	}
	if s := n.Reporter.Status(); s.Ready() || !strings.Contains(s.Waiting, "NATS server at nats://"+l.Addr().String()) {
		t.Errorf("ready %t, waiting for %q; want the NATS server named", s.Ready(), s.Waiting)
	}
}

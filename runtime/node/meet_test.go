package node_test

import (
	"log/slog"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

// Until it is refused a node of another cluster is taken in, and what it is sent does not
// fit what it has.
func TestAStoreOfAnotherClusterIsRefusedBeforeItServes(t *testing.T) {
	tier.Slow(t)
	one := member(t, "n1", t.TempDir())
	defer stop(t, one)
	for _, c := range []struct {
		was  string
		fill func(dir string)
	}{
		{"a cluster of one", func(dir string) {
			stop(t, member(t, "n2", dir))
		}},
		{"a member", func(dir string) {
			first := member(t, "n3", t.TempDir())
			defer stop(t, first)
			stop(t, member(t, "n2", dir, "nats://"+first.Cluster.ClusterAddr()))
		}},
	} {
		t.Run(c.was, func(t *testing.T) {
			dir := t.TempDir()
			c.fill(dir)
			refused := func() uint64 { return one.Reporter.Traffic(t.Context()).Refused["other cluster"] }
			before := refused()
			two, err := node.Open(node.Options{
				Config: config.Node{Name: "n2", Dir: dir, Flush: "always", Cluster: config.Cluster{Listen: "127.0.0.1:0", Routes: []string{"nats://" + one.Cluster.ClusterAddr()}}},
				Log:    slog.New(slog.NewTextHandler(testLog{t}, nil)),
			})
			if err != nil {
				t.Fatal(err)
			}
			defer stop(t, two)
			until(t, "it is refused", func() bool { return refused() > before })
		})
	}
}

package node_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

func changeStore(t *testing.T, dir string, change func(*persistence.Store) error) {
	t.Helper()
	store, err := persistence.Open(dir, persistence.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(change(store), store.Close()); err != nil {
		t.Fatal(err)
	}
}

// The other nodes dial the first, so it needs no --routes.
func TestABootstrapVoterWithoutRoutesOnAnEmptyDirectoryCreatesNoSecondCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	one := member(t, "n1", t.TempDir())
	address := one.Cluster.ClusterAddr()
	defer stop(t, member(t, "n2", t.TempDir(), "nats://"+address))
	stop(t, one)
	n, err := node.Open(node.Options{Config: config.Node{
		Name: "n1", Dir: t.TempDir(), Flush: "always", Cluster: config.Cluster{Listen: address, Bootstrap: []string{"n1"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer stop(t, n)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	if n.Serve(ctx) == nil {
		t.Errorf("it serves as cluster %s", n.Cluster.ClusterID())
	}
}

// Neither directory can tell whether the cluster has grown since.
func TestASoleVoterOnACopiedOrRepairedDirectoryWaitsForAnOperator(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	original, copied := t.TempDir(), t.TempDir()
	stop(t, member(t, "n1", original))
	if err := os.CopyFS(copied, os.DirFS(original)); err != nil {
		t.Fatal(err)
	}
	moved := original + "-renamed"
	if err := os.Rename(original, moved); err != nil {
		t.Fatal(err)
	}
	one := member(t, "n1", moved) // a rename is no copy
	route := "nats://" + one.Cluster.ClusterAddr()
	stop(t, one)
	changeStore(t, moved, func(s *persistence.Store) error {
		return s.Do(&persistence.Write{Sets: []persistence.KV{{Key: persistence.RepairedKey(), Value: []byte{1}}}})
	})

	for dir, routes := range map[string][]string{copied: nil, moved: {route}} {
		n, err := node.Open(node.Options{Config: config.Node{
			Name: "n1", Dir: dir, Flush: "always", Cluster: config.Cluster{Listen: "127.0.0.1:0", Routes: routes, Bootstrap: []string{"n1"}},
		}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(soon(t))
		served := make(chan error, 1)
		go func() { served <- n.Serve(ctx) }()
		for !strings.Contains(n.Reporter.Status().Waiting, "--as-is") {
			select {
			case err := <-served:
				t.Fatalf("%s: the start ended with %v, want it to wait and say why", dir, err)
			case <-time.After(10 * time.Millisecond):
			}
		}
		cancel()
		if <-served == nil {
			t.Errorf("%s: the node serves", dir)
		}
		stop(t, n)
	}
	changeStore(t, copied, func(s *persistence.Store) error { return broker.Vouch(s, true) })
	stop(t, member(t, "n1", copied))
}

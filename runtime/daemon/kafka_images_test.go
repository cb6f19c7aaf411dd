package daemon_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/internal/client/zookeeper/zktest"
	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

func imageOptions(t *testing.T, dir string, variables ...string) daemon.Options {
	t.Helper()
	o := options(t)
	var err error
	o.Config, o.Origins, err = config.Read(config.Input{Container: true, Environ: append(variables, "SLUICE_KAFKA_ENV=true", "SLUICE_DATA="+dir)})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestDebeziumsVariablesDoNotRenameAnExistingNode(t *testing.T) {
	tier.Medium(t)
	const listeners = "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0"
	used := t.TempDir()
	if err := start(t, imageOptions(t, used, listeners)).Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{used: "n1", t.TempDir(): "n2"} {
		if got := start(t, imageOptions(t, dir, listeners, "BROKER_ID=2")).Status().Node; got != want {
			t.Errorf("the node is %s, want %s", got, want)
		}
	}
	if c := imageOptions(t, used, "NODE_ID=2", "SLUICE_NODE=n3").Config; c.BrokerID() != 3 || c.ServerProperties != nil {
		t.Errorf("beside SLUICE_NODE=n3, NODE_ID=2 gives the id %d, or Kafka's defaults", c.BrokerID())
	}
}

func TestAStandaloneBrokerRestartsForOneThatComesLater(t *testing.T) {
	tier.Long(t)
	zooKeeper := zktest.Start(t)
	run := func(id int) <-chan string {
		o := imageOptions(t, t.TempDir(), fmt.Sprint("KAFKA_BROKER_ID=", id), "KAFKA_ZOOKEEPER_CONNECT="+zooKeeper.Addr, "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0")
		addr, err := freeport.Addr()
		if err != nil {
			t.Fatal(err)
		}
		o.Config.ServerProperties.Discovery.Listen = addr
		clusterIDs, ended := make(chan string, 2), make(chan error, 1)
		o.OnReady = func(d *daemon.Daemon) { clusterIDs <- d.Node().Cluster.ClusterID() }
		ctx, stop := context.WithCancel(context.Background())
		go func() { ended <- daemon.Run(ctx, o) }()
		t.Cleanup(func() {
			stop()
			if err := receive(t, ended); err != nil {
				t.Errorf("broker %d: %v", id, err)
			}
		})
		return clusterIDs
	}
	first := run(1)
	standalone := receive(t, first)
	if late, restarted := receive(t, run(2)), receive(t, first); standalone == "" || late != standalone || restarted != standalone {
		t.Errorf("the brokers are in the clusters %q and %q, want both in %q", restarted, late, standalone)
	}
}

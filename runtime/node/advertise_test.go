package node_test

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

// onFixedPorts configures a standalone node, or the bootstrap voters of a cluster.
func onFixedPorts(t *testing.T, nodes int) []config.Node {
	address := func() string {
		addr, err := freeport.Addr()
		if err != nil {
			t.Fatal(err)
		}
		return addr
	}
	configs := make([]config.Node, nodes)
	var names, routes []string
	for i := range configs {
		configs[i] = config.Node{Name: fmt.Sprint("n", i+1), Dir: t.TempDir(), Flush: "always", Kafka: config.Kafka{Listen: address()}}
		names, routes = append(names, configs[i].Name), append(routes, "nats://"+address())
	}
	if nodes > 1 {
		for i := range configs {
			configs[i].Cluster = config.Cluster{Listen: routes[i][len("nats://"):], Routes: routes, Bootstrap: names}
		}
	}
	return configs
}

// runAll starts the nodes together, calls meanwhile as they start, and stops them.
func runAll(t *testing.T, configs []config.Node, meanwhile func()) {
	var starting sync.WaitGroup
	for _, c := range configs {
		n, err := node.Open(node.Options{Config: c})
		if err != nil {
			t.Fatal(err)
		}
		defer stop(t, n)
		starting.Go(func() {
			if err := n.Serve(soon(t)); err != nil {
				t.Error(err)
			}
		})
	}
	defer starting.Wait()
	meanwhile()
}

// awaitAdvertised asks the first of want for metadata until it names them all. No answer may name another address.
func awaitAdvertised(t *testing.T, want []string) {
	c, err := kgo.NewClient(kgo.SeedBrokers(want[0]))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	poll := time.NewTicker(200 * time.Microsecond)
	defer poll.Stop()
	for ctx := soon(t); ctx.Err() == nil; <-poll.C {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.SeedBrokers()[0])
		if err != nil {
			continue
		}
		for _, b := range resp.Brokers {
			if got := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))); !slices.Contains(want, got) {
				t.Fatalf("node %d is advertised at %s, want one of %v", b.NodeID, got, want)
			}
		}
		if len(resp.Brokers) == len(want) {
			return
		}
	}
	t.Fatalf("not all of %v are advertised", want)
}

// A client that follows such an address writes a rehearsal's records to production.
func TestACopyNeverAdvertisesTheAddressesOfItsOriginal(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for nodes, started := range map[int]int{1: 1, 3: 2} {
		t.Run(fmt.Sprint(started, " of ", nodes), func(t *testing.T) {
			originals, copies := onFixedPorts(t, nodes), onFixedPorts(t, nodes)[:started]
			runAll(t, originals, func() {})
			var addresses []string
			for i, c := range copies {
				if err := os.CopyFS(c.Dir, os.DirFS(originals[i].Dir)); err != nil {
					t.Fatal(err)
				}
				addresses = append(addresses, c.Kafka.Listen)
			}
			runAll(t, copies, func() { awaitAdvertised(t, addresses) })
		})
	}
}

package brokertest

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/storetest"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/transport"
)

// Cluster is several brokers in one process, each with a store of its own, joined
// by a network in memory.
type Cluster struct {
	Net   *transport.MemoryNet
	Nodes map[int32]*Node

	// Flush is the policy of stores that are opened from now on. They take it that the
	// machine has stopped if Boot is not what it was; empty: the boot of this machine.
	Flush persistence.Policy
	Boot  string
	// MinFree is the disk reserve of stores that are opened from now on; 0: 1 MiB.
	MinFree int64
	// ReadFirst has nodes that start from now on read their metadata before they hear of other replicas.
	ReadFirst bool

	t        testing.TB
	founders []int32
	log      *slog.Logger
	logFile  string
	runs     map[string][]uint64 // the incarnations that have used each directory
}

// Node is one broker of a Cluster.
type Node struct {
	*broker.Broker
	dir, rack string
	store     *persistence.Store
	system    *actor.ActorSystem
	transport *transport.Transport
	exchange  *replica.Exchange
	unwatch   func()
	ticks     chan struct{} // closed: time has ended
	up        bool
	disk      *DataDisk // nil: it has none
}

// StartCluster runs nodes 1, 2, ... until the test ends, one in each of the racks.
// It returns when every node knows the cluster.
func StartCluster(t testing.TB, racks ...string) *Cluster {
	t.Helper()
	return startCluster(t, false, racks)
}

func startCluster(t testing.TB, dataDisks bool, racks []string) *Cluster {
	t.Helper()
	c := &Cluster{Net: transport.NewMemory(), Nodes: map[int32]*Node{}, t: t, runs: map[string][]uint64{}}
	c.log, c.logFile = logOnFailure(t)
	for i := range racks {
		c.founders = append(c.founders, int32(i+1))
	}
	for i, rack := range racks {
		c.Nodes[int32(i+1)] = &Node{dir: t.TempDir(), rack: rack}
		if dataDisks {
			c.Nodes[int32(i+1)].disk = &DataDisk{Dir: t.TempDir()}
		}
		c.Start(int32(i + 1))
	}
	t.Cleanup(func() {
		for n := range c.Nodes {
			c.Stop(n)
		}
	})
	ctx, cancel := context.WithTimeout(context.Background(), startMax)
	defer cancel()
	for n, is := range c.Nodes {
		if err := is.Registrar.AwaitCluster(ctx); err != nil {
			t.Fatalf("node %d: %v", n, err)
		}
	}
	return c
}

// logOnFailure returns a logger whose last lines are printed if the test fails.
func logOnFailure(t testing.TB) (log *slog.Logger, path string) {
	const tailBytes = 8 << 10
	file, err := os.CreateTemp(t.TempDir(), "log")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = file.Close() // later lines are dropped
		if text, err := os.ReadFile(file.Name()); err == nil && t.Failed() {
			t.Logf("the end of the nodes' logs:\n%s", text[max(0, len(text)-tailBytes):])
		}
	})
	return slog.New(slog.NewTextHandler(file, nil)), file.Name()
}

// Logged is what all nodes have logged so far. A broker's lines have on=NODE.
func (c *Cluster) Logged() string {
	c.t.Helper()
	text, err := os.ReadFile(c.logFile)
	if err != nil {
		c.t.Fatal(err)
	}
	return string(text)
}

// Add runs another node, which joins the cluster.
func (c *Cluster) Add(n int32, rack string) *Node {
	c.t.Helper()
	c.Nodes[n] = &Node{dir: c.t.TempDir(), rack: rack}
	c.Start(n)
	ctx, cancel := context.WithTimeout(context.Background(), startMax)
	defer cancel()
	if err := c.Nodes[n].Registrar.AwaitCluster(ctx); err != nil {
		c.t.Fatalf("node %d: %v", n, err)
	}
	return c.Nodes[n]
}

// Start runs a node over the store that it has, as at the start of its process.
// It does not wait for the others. The network has no faults from then on.
func (c *Cluster) Start(n int32) {
	c.t.Helper()
	c.Net.Heal()
	is := c.Nodes[n]
	var err error
	is.store, err = is.disk.open(is.dir, persistence.Options{
		Flush: c.Flush, BootID: c.Boot,
		Log: c.log, MinFree: cmp.Or(c.MinFree, 1<<20), Fatal: func(err error) { c.t.Errorf("the store of node %d stopped: %v", n, err) },
	})
	if err != nil {
		c.t.Fatal(err)
	}
	is.store.EnableZeroCopy()
	is.system = actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return c.log }))
	is.transport, err = c.Net.Start(transport.Options{Node: n, Name: "n" + strconv.Itoa(int(n)), Cluster: func() string { return "" }, System: is.system, Log: c.log})
	if err != nil {
		c.t.Fatal(err)
	}
	c.awaitHeard(is)
	exchange := replica.NewExchange(uint64(n), is.transport, c.log)
	is.exchange, is.ticks = exchange, make(chan struct{})
	var deaf atomic.Bool
	deaf.Store(c.ReadFirst)
	is.transport.Deliver(func(from uint64, _ replica.Lane, frame []byte) {
		if !deaf.Load() {
			exchange.Receive(from, frame)
		}
	}, exchange.Room)
	is.unwatch = is.transport.Watch(func(p transport.Peer) {
		if p.Up {
			exchange.Up(uint64(p.Node))
		} else {
			exchange.Down(uint64(p.Node))
		}
	})
	go is.tick(is.ticks)
	founders := c.founders
	if int(n) > len(founders) {
		founders = nil // it joins
	}
	ctx, cancel := context.WithTimeout(context.Background(), startMax)
	defer cancel()
	incarnation, earlier := uint64(time.Now().UnixNano()), c.runs[is.dir]
	c.runs[is.dir] = append(earlier, incarnation)
	is.Broker, err = broker.Start(ctx, broker.Env{
		Store: is.store, Tree: supervise.NewTree(is.system, c.log), Log: c.log.With("on", n),
		Settings: broker.Settings{
			Node: n, Rack: is.rack, Settings: controller.Settings{NumPartitions: 4, Factor: int16(min(len(c.founders), 3))},
			OffsetsPartitions: 2, TransactionsPartitions: 2, Groups: groups(), Configs: is.disk.configs(is.dir),
		},
		Exchange: exchange, Founders: founders, Others: len(c.Nodes) > 1, Name: "n" + strconv.Itoa(int(n)), StoreID: is.store.ID(),
		Incarnation: incarnation, EarlierRuns: earlier,
		Peers: func(fn func(int32, bool)) func() {
			return is.transport.Watch(func(p transport.Peer) { fn(p.Node, p.Up) })
		},
	})
	if err != nil {
		c.t.Fatalf("node %d: %v", n, err)
	}
	is.up = true
	for deaf.Load() && ctx.Err() == nil {
		deaf.Store(len(is.Catalog.Controller().Image().Topics()) == 0)
		<-time.After(time.Millisecond)
	}
}

// awaitHeard waits until the running nodes take is for its node. After a restart they do once
// its last process has been silent for a second.
func (c *Cluster) awaitHeard(is *Node) {
	c.t.Helper()
	late := time.After(startMax)
	for n, other := range c.Nodes {
		for other.up && !slices.ContainsFunc(is.transport.Peers(), func(p transport.Peer) bool { return p.Node == n && p.Up }) {
			select {
			case <-time.After(5 * time.Millisecond):
			case <-late:
				c.t.Fatalf("node %d does not connect to the node that starts", n)
			}
		}
	}
}

// tickEvery is a tenth of the time after which a replica misses its leader.
const tickEvery = 50 * time.Millisecond

func (is *Node) tick(end <-chan struct{}) {
	for range task.Ticks(end, tickEvery) {
		is.exchange.Tick()
	}
}

// Stop ends a node without a word to the others, as a machine that fails.
func (c *Cluster) Stop(n int32) {
	is := c.Nodes[n]
	if !is.up {
		return
	}
	is.up = false
	c.Net.Isolate(n)
	is.unwatch()
	close(is.ticks)
	is.Broker.Stop()
	is.exchange.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = is.transport.Close(ctx) // nobody is there to be told
	is.system.Shutdown()
	if err := is.store.Close(); err != nil {
		c.t.Errorf("the store of node %d: %v", n, err)
	}
}

// Kill is Stop for a process that could write nothing more.
func (c *Cluster) Kill(n int32) {
	c.t.Helper()
	left := c.Copy(n)
	c.Stop(n)
	c.Restore(n, left)
}

// Copy is a copy of the directory of a node as it is now.
func (c *Cluster) Copy(n int32) (dir string) {
	c.t.Helper()
	dir = c.t.TempDir()
	if err := storetest.Copy(c.Nodes[n].dir, dir); err != nil {
		c.t.Fatal(err)
	}
	return dir
}

// Restore gives a node that does not run another directory.
func (c *Cluster) Restore(n int32, dir string) { c.Nodes[n].dir = dir }

// Replace gives a node that does not run an empty directory.
func (c *Cluster) Replace(n int32) { c.Nodes[n].dir = c.t.TempDir() }

// Up says whether a node runs.
func (c *Cluster) Up(n int32) bool { return c.Nodes[n].up }

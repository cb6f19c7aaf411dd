package site

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/runtime/admin"
)

// Every machine uses the same ports.
const (
	kafkaPort    = ":9092"
	httpPort     = ":8484"
	clusterPort  = ":6222"
	fleetPort    = ":7422"
	registryPort = ":8081"
)

// Where the numbers of the machines begin that are not the main cluster's.
const cloneMachines, elasticMachines, standbyMachines, branchMachines, oldMachines, rehearsalMachines = 100, 190, 200, 210, 215, 220

// cluster is a secured cluster with a machine for each node. Only the test's goroutine starts,
// stops, adds and removes nodes; all else is safe for concurrent use.
type cluster struct {
	*harness.Cluster
	journal  *journal
	machines *harness.Machines
	// firstMachine is added to a node's number to give that of its machine.
	firstMachine int
	login        []kgo.Opt
	password     string // of the user admin
	keyFile      string // "" unless the stores are encrypted

	mu      sync.Mutex
	members []*node // without the removed ones
}

// node is a member of a cluster.
type node struct {
	*harness.Member
	machine int
	ip      string
	enter   []string      // runs a command on its machine
	api     *admin.Client // over its socket, which no network fault affects
	// serving is set from when it is ready until it is stopped, killed or frozen.
	serving atomic.Bool
	frozen  atomic.Bool
}

// newCluster prepares the nodes as the manual's page on security does. None runs yet.
func newCluster(j *journal, machines *harness.Machines, firstMachine, nodes int, encrypted bool) *cluster {
	c := &cluster{journal: j, machines: machines, firstMachine: firstMachine}
	c.Cluster = harness.PrepareCluster(j.t, harness.ClusterSettings{Nodes: nodes})
	command := []string{"security", "init", c.secure()}
	for _, m := range c.Others() {
		n := c.place(m)
		command = append(command, n.Name()+"="+n.ip)
	}
	harness.ExpectExit(j.t, 0, "", command...)
	c.login = harness.AsInitialAdmin(j.t, c.secure())
	conf, err := os.ReadFile(c.secure("kcat.conf"))
	harness.Must(j.t, err)
	c.password = string(regexp.MustCompile(`sasl.password=(.*)`).FindSubmatch(conf)[1])
	if encrypted {
		c.keyFile = filepath.Join(c.Dir, "keys")
		harness.NewKeyFile(j.t, c.keyFile)
		c.Args = append(c.Args, "--encryption-key-file", c.keyFile)
	}
	c.Call.Do(func() { c.One = c.connect(j.ctx) })
	return c
}

// secure is a path in the directory of sluice security init.
func (c *cluster) secure(path ...string) string {
	return filepath.Join(c.Dir, "secure", filepath.Join(path...))
}

// place gives a new member a machine.
func (c *cluster) place(m *harness.Member) *node {
	n := &node{Member: m, machine: c.firstMachine + m.Number}
	n.ip, n.enter = c.machines.Addr(n.machine), c.machines.Add(n.machine)
	n.Kafka, n.HTTP, n.Listen = n.ip+kafkaPort, n.ip+httpPort, n.ip+clusterPort
	if len(c.Others()) == 1 {
		n.Listen, n.Args = "", nil // a standalone node
	}
	n.Args = append(n.Args, "--settings", c.secure(n.Name(), "sluice.yaml"), "--kafka", "SASL_SSL://"+n.Kafka,
		"--fleet", n.ip+fleetPort, "--registry", n.ip+registryPort)
	var err error
	n.api, err = admin.NewClient(n.Data)
	harness.Must(c.T, err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = append(c.members, n)
	return n
}

func (c *cluster) forget(gone *node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.DeleteFunc(c.members, func(n *node) bool { return n == gone })
}

// all returns the members, except some.
func (c *cluster) all(except ...*node) []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.members), func(n *node) bool { return slices.Contains(except, n) })
}

func (c *cluster) serving() []*node {
	return slices.DeleteFunc(c.all(), func(n *node) bool { return !n.serving.Load() })
}

// anyNode is what a load balancer would pick: a node that serves, if one does.
func (c *cluster) anyNode() *node {
	nodes := c.serving()
	if len(nodes) == 0 {
		nodes = c.all()
	}
	return nodes[rand.IntN(len(nodes))]
}

func (c *cluster) addresses(port string) (list []string) {
	for _, n := range c.all() {
		list = append(list, n.ip+port)
	}
	return list
}

// runAs is the wrapper that has harness.Command run another binary.
func runAs(binary string) []string { return []string{"sh", "-c", `shift; exec "$0" "$@"`, binary} }

// start runs the nodes together, and waits until they are ready.
func (c *cluster) start(binary string, nodes ...*node) {
	begin(binary, nodes...)
	awaitReady(nodes...)
}

func begin(binary string, nodes ...*node) {
	for _, n := range nodes {
		n.Wrap = slices.Concat(n.enter, runAs(binary))
		n.Begin()
	}
}

func awaitReady(nodes ...*node) {
	for _, n := range nodes {
		n.Is().MustBeReady()
		n.serving.Store(true)
	}
}

func (n *node) stop() {
	n.serving.Store(false)
	n.Stop()
}

func (n *node) kill() {
	n.serving.Store(false)
	n.Kill()
}

// together does something to all nodes at the same time.
func (c *cluster) together(do func(*node)) {
	var all sync.WaitGroup
	for _, n := range c.all() {
		all.Go(func() { do(n) })
	}
	all.Wait()
}

// reconnect replaces the shared client, as applications restart after a disaster. Nobody may be using it.
func (c *cluster) reconnect() {
	c.One.Close()
	c.One = c.connect(c.journal.ctx)
}

// clientOptions are those of every client. They ask for metadata less often than other tests'
// clients, as there are dozens.
func (c *cluster) clientOptions() []kgo.Opt {
	return slices.Concat(harness.Patient(), c.login, []kgo.Opt{
		kgo.SeedBrokers(c.addresses(kafkaPort)...), kgo.MetadataMinAge(500 * time.Millisecond), kgo.MetadataMaxAge(5 * time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }), kgo.UnknownTopicRetries(-1),
		kgo.FetchMaxWait(2 * time.Second), kgo.ConnIdleTimeout(15 * time.Second), kgo.ProducerLinger(0),
	})
}

// connect returns a client that is closed when ctx ends, which also ends the calls that ignore theirs.
func (c *cluster) connect(ctx context.Context, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(slices.Concat(c.clientOptions(), []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}, options)...)
	if err != nil {
		panic(err) // the options contradict each other
	}
	context.AfterFunc(ctx, client.Close)
	return client
}

// syncProducer is a client or a transactional session.
type syncProducer interface {
	ProduceSync(context.Context, ...*kgo.Record) kgo.ProduceResults
}

// produce is ProduceSync within ctx and patience. An idempotent client by itself waits for ever
// for records that it has sent, so after an error they may still be the client's.
func produce(ctx context.Context, p syncProducer, records ...*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	answer := make(chan error, 1)
	go func() { answer <- p.ProduceSync(ctx, records...).FirstErr() }()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return fmt.Errorf("no acknowledgement: %w", ctx.Err())
	}
}

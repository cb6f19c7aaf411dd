package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/check"
)

// cluster is several nodes, each a process with a directory of its own. Their
// addresses stay when they are started again.
type cluster struct {
	t     *testing.T
	dir   string
	nodes []*member // by number, from 1; the first is nil
	links *links    // nil: nodes meet without a proxy between them
	args  []string  // of every node

	call sync.Once
	one  *kgo.Client // see client
}

// member is a node of a cluster.
type member struct {
	c      *cluster
	number int
	kafka  string // addresses
	http   string
	listen string // for other nodes
	data   string
	args   []string // of this node alone
	wrap   []string // what it is run under

	mu  sync.Mutex
	run *node // nil between two runs
}

// clusterSettings are how a cluster differs from three nodes.
type clusterSettings struct {
	nodes   int // 0: three
	proxied bool
	natsURL string   // an external server
	args    []string // of every node
}

// newCluster starts a cluster and waits until each of its nodes is ready.
func newCluster(t *testing.T, s clusterSettings) *cluster {
	t.Helper()
	c := prepareCluster(t, s)
	describes.Store(t.Name(), c.describe)
	c.startAll()
	return c
}

// prepareCluster makes a cluster of which no node runs yet.
func prepareCluster(t *testing.T, s clusterSettings) *cluster {
	t.Helper()
	if s.nodes == 0 {
		s.nodes = 3
	}
	c := &cluster{t: t, dir: workDir(t), nodes: []*member{nil}, args: s.args}
	for n := 1; n <= s.nodes; n++ {
		c.add()
	}
	if s.proxied {
		c.links = newLinks(t, c)
	}
	var names []string
	for _, m := range c.nodes[1:] {
		names = append(names, m.name())
	}
	for _, m := range c.nodes[1:] {
		m.args = append(m.args, "--bootstrap", strings.Join(names, ","))
		if s.natsURL != "" {
			m.listen = ""
			m.args = append(m.args, "--nats-url", s.natsURL)
		}
	}
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		for _, m := range c.nodes[1:] {
			t.Log(lastLines(m.stderr(), 12))
		}
	})
	return c
}

// add is one more node, which does not run yet and begins no cluster.
func (c *cluster) add() *member {
	m := &member{c: c, number: len(c.nodes), kafka: freeAddr(c.t), http: freeAddr(c.t), listen: freeAddr(c.t)}
	m.data = filepath.Join(c.dir, m.name())
	c.nodes = append(c.nodes, m)
	return m
}

// freeAddr is an address that nobody listens on; a node finds its own free when
// it starts again.
func freeAddr(t *testing.T) string {
	t.Helper()
	addr, err := check.FreeAddr()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

func (m *member) name() string { return fmt.Sprintf("n%d", m.number) }

func (m *member) stderr() string { return filepath.Join(m.c.dir, m.name()+".stderr") }

// command is the node's command line.
func (m *member) command() []string {
	args := []string{"serve", "--node", m.name(), "--data", m.data, "--kafka", m.kafka, "--http", m.http, "--ready-json", "--allow-chaos"}
	if m.listen != "" {
		args = append(args, "--cluster", m.listen)
		var routes []string
		for _, other := range m.c.nodes[1:] {
			switch {
			case other == m:
			case m.c.links != nil:
				routes = append(routes, "nats://"+m.c.links.addr(m.number, other.number))
			default:
				routes = append(routes, "nats://"+other.listen)
			}
		}
		args = append(args, "--routes", strings.Join(routes, ","))
		if m.c.links != nil {
			// What nodes tell each other leads nowhere: only the proxies do.
			args = append(args, "--cluster-advertise", m.c.links.nowhere)
		}
	}
	return append(append(args, m.c.args...), m.args...)
}

// begin starts the node and does not wait.
func (m *member) begin() *node {
	m.c.t.Helper()
	n := start(m.c.t, m.stderr(), command(m.wrap, m.command()...))
	m.mu.Lock()
	m.run = n
	m.mu.Unlock()
	return n
}

// start starts the node and waits until it is ready.
func (m *member) start() {
	m.c.t.Helper()
	m.begin().mustBeReady()
}

func (m *member) is() *node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.run
}

func (m *member) took() *node {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.run
	m.run = nil
	return n
}

// kill ends the node at once: kill -9.
func (m *member) kill() {
	if n := m.took(); n != nil {
		n.kill()
	}
}

// stop has the node drain and end.
func (m *member) stop() {
	m.c.t.Helper()
	if n := m.took(); n != nil {
		n.stop()
	}
}

// pause stops the process in its tracks, resume lets it go on.
func (m *member) pause()  { m.signal(syscall.SIGSTOP) }
func (m *member) resume() { m.signal(syscall.SIGCONT) }

func (m *member) signal(s syscall.Signal) {
	m.c.t.Helper()
	if err := m.is().cmd.Process.Signal(s); err != nil {
		m.c.t.Fatalf("%s: %v", m.name(), err)
	}
}

// do runs a command that asks this node, and returns what it printed. It must succeed.
func (m *member) do(args ...string) string {
	m.c.t.Helper()
	cmd := command(nil, args...)
	cmd.Env = append(os.Environ(), "SLUICE_SERVER=http://"+m.http, "SLUICE_BOOTSTRAP_SERVER="+m.kafka)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		m.c.t.Fatalf("%s, asking %s: %v: %s%s", strings.Join(args, " "), m.name(), err, out, &errs)
	}
	return string(out)
}

// ask is do with the answer as JSON.
func (m *member) ask(answer any, args ...string) {
	m.c.t.Helper()
	out := m.do(append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(out), answer); err != nil {
		m.c.t.Fatalf("%s, asking %s: %v: %s", strings.Join(args, " "), m.name(), err, out)
	}
}

// startAll starts all nodes together: none is ready before most of them run.
func (c *cluster) startAll() {
	c.t.Helper()
	var all []*node
	for _, m := range c.nodes[1:] {
		all = append(all, m.begin())
	}
	for _, n := range all {
		n.mustBeReady()
	}
}

// stopAll stops all nodes at the same time.
func (c *cluster) stopAll() {
	c.t.Helper()
	var wait sync.WaitGroup
	for _, m := range c.nodes[1:] {
		wait.Go(m.stop)
	}
	wait.Wait()
}

// seeds are where clients connect to.
func (c *cluster) seeds() (addrs []string) {
	for _, m := range c.nodes[1:] {
		addrs = append(addrs, m.kafka)
	}
	return addrs
}

// patient are the options of clients that look again soon: how long a client
// holds on to what it knew is not what is tested here.
func patient() []kgo.Opt {
	return []kgo.Opt{
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(300 * time.Millisecond), kgo.ConnIdleTimeout(time.Minute),
		kgo.AlwaysRetryEOF(), // else a kill during the first request of a connection is taken for missing SASL
		kgo.DialTimeout(time.Second), kgo.ProduceRequestTimeout(2 * time.Second), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
	}
}

// client is the test's own.
func (c *cluster) client() *kgo.Client {
	c.t.Helper()
	c.call.Do(func() {
		var err error
		if c.one, err = kgo.NewClient(append(patient(), kgo.SeedBrokers(c.seeds()...))...); err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(c.one.Close)
	})
	return c.one
}

func (c *cluster) admin() *kadm.Client { return kadm.NewClient(c.client()) }

// create makes a topic and waits until each of its partitions has a leader and
// all replicas.
func (c *cluster) create(topic string, partitions int32, replicas int16, configs ...string) {
	c.t.Helper()
	settings := map[string]*string{}
	for i := 0; i+1 < len(configs); i += 2 {
		settings[configs[i]] = &configs[i+1]
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), stillMax)
	defer cancel()
	a := c.admin()
	answer, err := a.CreateTopic(ctx, partitions, replicas, settings, topic)
	if err == nil {
		err = answer.Err
	}
	if err != nil {
		c.t.Fatalf("create topic %s: %v %s", topic, err, answer.ErrMessage)
	}
	c.awaitInSync(topic, int(partitions), int(replicas))
}

// topic is what the cluster says of a topic; what it does not say is an error.
func (c *cluster) topic(a *kadm.Client, name string) (kadm.TopicDetail, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
	defer cancel()
	all, err := a.ListTopics(ctx, name)
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	return all[name], all[name].Err
}

// awaitInSync waits until every partition has a leader, and that many replicas
// that all are in sync.
func (c *cluster) awaitInSync(topic string, partitions, replicas int) (took time.Duration) {
	c.t.Helper()
	began, a := time.Now(), c.admin()
	var last string
	defer func() {
		if c.t.Failed() {
			c.t.Logf("topic %s: %s", topic, last)
		}
	}()
	until(c.t, fmt.Sprintf("%s has %d partitions with %d replicas in sync", topic, partitions, replicas), func() bool {
		d, err := c.topic(a, topic)
		if err != nil {
			last = err.Error()
			return false
		}
		last = fmt.Sprintf("%+v", d.Partitions)
		for _, p := range d.Partitions {
			if p.Err != nil || p.Leader < 0 || len(p.Replicas) != replicas || len(p.ISR) != replicas {
				return false
			}
		}
		return len(d.Partitions) == partitions
	})
	return time.Since(began)
}

// leader is the node that leads a partition.
func (c *cluster) leader(topic string, partition int32) *member {
	c.t.Helper()
	a := c.admin()
	var leader int32
	until(c.t, fmt.Sprintf("%s-%d has a leader", topic, partition), func() bool {
		d, err := c.topic(a, topic)
		if err != nil {
			return false
		}
		leader = d.Partitions[partition].Leader
		return leader > 0
	})
	return c.nodes[leader]
}

// leads counts the partitions of a topic that each node leads, by its number.
func (c *cluster) leads(topic string) []int {
	c.t.Helper()
	counts := make([]int, len(c.nodes))
	a := c.admin()
	until(c.t, "every partition of "+topic+" has a leader", func() bool {
		clear(counts)
		d, err := c.topic(a, topic)
		if err != nil {
			return false
		}
		for _, p := range d.Partitions {
			if p.Leader <= 0 || p.Err != nil {
				return false
			}
			counts[p.Leader]++
		}
		return true
	})
	return counts
}

// others are the nodes but for some.
func (c *cluster) others(but ...*member) (list []*member) {
	for _, m := range c.nodes[1:] {
		if !slices.Contains(but, m) {
			list = append(list, m)
		}
	}
	return list
}

// describe logs what each node that runs says of the partitions.
func (c *cluster) describe() {
	for _, m := range c.nodes[1:] {
		m.mu.Lock()
		up := m.run != nil
		m.mu.Unlock()
		if up {
			out, errs, _ := call(c.t, "topic", "describe", "orders", "--bootstrap-server", m.kafka)
			info, more, _ := call(c.t, "cluster", "info", "--server", "http://"+m.http)
			c.t.Logf("%s says:\n%s%s\n%s%s", m.name(), out, errs, info, more)
		}
	}
}

package harness

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Cluster is several nodes, each a process with a directory of its own. Their
// addresses stay when they are started again.
type Cluster struct {
	T     *testing.T
	Dir   string
	Nodes []*Member // by number, from 1; the first is nil
	Links *Links    // nil: nodes meet without a proxy between them
	Args  []string  // of every node

	Call sync.Once
	One  *kgo.Client // see Client
}

// Member is a node of a cluster.
type Member struct {
	C      *Cluster
	Number int
	Kafka  string // addresses
	HTTP   string
	Listen string // for other nodes
	Data   string
	Args   []string // of this node alone
	Wrap   []string // what it is run under

	commandWrap []string // what the commands of Do are run under

	mu  sync.Mutex
	run *Node // nil between two runs
}

// ClusterSettings are how a cluster differs from three nodes.
type ClusterSettings struct {
	Nodes   int // 0: three
	Proxied bool
	NATSURL string   // an external server
	Args    []string // of every node
}

// NewCluster starts a cluster and waits until each of its nodes is ready.
func NewCluster(t *testing.T, s ClusterSettings) *Cluster {
	t.Helper()
	c := PrepareCluster(t, s)
	Describes.Store(t.Name(), c.Describe)
	c.StartAll()
	return c
}

// PrepareCluster makes a cluster of which no node runs yet.
func PrepareCluster(t *testing.T, s ClusterSettings) *Cluster {
	t.Helper()
	if s.Nodes == 0 {
		s.Nodes = 3
	}
	c := &Cluster{T: t, Dir: WorkDir(t), Nodes: []*Member{nil}, Args: s.Args}
	for n := 1; n <= s.Nodes; n++ {
		c.Add()
	}
	if s.Proxied {
		c.Links = newLinks(t, c)
	}
	var names []string
	for _, m := range c.Nodes[1:] {
		names = append(names, m.Name())
	}
	for _, m := range c.Nodes[1:] {
		m.Args = append(m.Args, "--bootstrap", strings.Join(names, ","))
		if s.NATSURL != "" {
			m.Listen = ""
			m.Args = append(m.Args, "--nats-url", s.NATSURL)
		}
	}
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		for _, m := range c.Nodes[1:] {
			t.Log(LastLines(m.Stderr(), 12))
		}
	})
	return c
}

// Add is one more node, which does not run yet and begins no cluster.
func (c *Cluster) Add() *Member {
	m := &Member{C: c, Number: len(c.Nodes), Kafka: FreeAddr(c.T), HTTP: FreeAddr(c.T), Listen: FreeAddr(c.T)}
	m.Data = filepath.Join(c.Dir, m.Name())
	c.Nodes = append(c.Nodes, m)
	return m
}

func (m *Member) Name() string { return fmt.Sprintf("n%d", m.Number) }

func (m *Member) Stderr() string { return filepath.Join(m.C.Dir, m.Name()+".stderr") }

// Command is the node's command line.
func (m *Member) Command() []string {
	args := []string{"serve", "--node", m.Name(), "--data", m.Data, "--kafka", m.Kafka, "--http", m.HTTP, "--ready-json", "--allow-chaos"}
	if m.Listen != "" {
		args = append(args, "--cluster", m.Listen)
		var routes []string
		for _, other := range m.C.Nodes[1:] {
			switch {
			case other == m:
			case m.C.Links != nil:
				routes = append(routes, "nats://"+m.C.Links.addr(m.Number, other.Number))
			default:
				routes = append(routes, "nats://"+other.Listen)
			}
		}
		args = append(args, "--routes", strings.Join(routes, ","))
		if m.C.Links != nil {
			// What nodes tell each other leads nowhere: only the proxies do.
			args = append(args, "--cluster-advertise", m.C.Links.nowhere)
		}
	}
	return append(append(args, m.C.Args...), m.Args...)
}

// Begin starts the node and does not wait.
func (m *Member) Begin() *Node {
	m.C.T.Helper()
	n := Start(m.C.T, m.Stderr(), Command(m.Wrap, m.Command()...))
	m.mu.Lock()
	m.run = n
	m.mu.Unlock()
	return n
}

// Start starts the node and waits until it is ready.
func (m *Member) Start() {
	m.C.T.Helper()
	m.Begin().MustBeReady()
}

func (m *Member) Is() *Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.run
}

func (m *Member) Took() *Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.run
	m.run = nil
	return n
}

// Kill ends the node at once: kill -9.
func (m *Member) Kill() {
	if n := m.Took(); n != nil {
		n.Kill()
	}
}

// Stop has the node drain and end.
func (m *Member) Stop() {
	m.C.T.Helper()
	if n := m.Took(); n != nil {
		n.Stop()
	}
}

// Pause stops the process in its tracks, Resume lets it go on.
func (m *Member) Pause()  { m.signal(syscall.SIGSTOP) }
func (m *Member) Resume() { m.signal(syscall.SIGCONT) }

func (m *Member) signal(s syscall.Signal) {
	m.C.T.Helper()
	if err := m.Is().Cmd.Process.Signal(s); err != nil {
		m.C.T.Fatalf("%s: %v", m.Name(), err)
	}
}

// Do runs a command that asks this node, and returns what it printed. It must succeed.
func (m *Member) Do(args ...string) string {
	m.C.T.Helper()
	cmd := Command(m.commandWrap, args...)
	cmd.Env = append(os.Environ(), "SLUICE_SERVER=http://"+m.HTTP, "SLUICE_BOOTSTRAP_SERVER="+m.Kafka)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		m.C.T.Fatalf("%s, asking %s: %v: %s%s", strings.Join(args, " "), m.Name(), err, out, &errs)
	}
	return string(out)
}

// Ask is Do with the answer as JSON.
func (m *Member) Ask(answer any, args ...string) {
	m.C.T.Helper()
	out := m.Do(append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(out), answer); err != nil {
		m.C.T.Fatalf("%s, asking %s: %v: %s", strings.Join(args, " "), m.Name(), err, out)
	}
}

// StartAll starts all nodes together: none is ready before most of them run.
func (c *Cluster) StartAll() {
	c.T.Helper()
	var all []*Node
	for _, m := range c.Nodes[1:] {
		all = append(all, m.Begin())
	}
	for _, n := range all {
		n.MustBeReady()
	}
}

// StopAll stops all nodes at the same time.
func (c *Cluster) StopAll() {
	c.T.Helper()
	var wait sync.WaitGroup
	for _, m := range c.Nodes[1:] {
		wait.Go(m.Stop)
	}
	wait.Wait()
}

// Seeds are where clients connect to.
func (c *Cluster) Seeds() (addrs []string) {
	for _, m := range c.Nodes[1:] {
		addrs = append(addrs, m.Kafka)
	}
	return addrs
}

// Others are the nodes but for some.
func (c *Cluster) Others(but ...*Member) (list []*Member) {
	for _, m := range c.Nodes[1:] {
		if !slices.Contains(but, m) {
			list = append(list, m)
		}
	}
	return list
}

// Describe logs what each node that runs says of the partitions.
func (c *Cluster) Describe() {
	for _, m := range c.Nodes[1:] {
		if m.Is() != nil {
			out, errs, _ := Call(c.T, "topic", "describe", "orders", "--bootstrap-server", m.Kafka)
			info, more, _ := Call(c.T, "cluster", "info", "--server", "http://"+m.HTTP)
			c.T.Logf("%s says:\n%s%s\n%s%s", m.Name(), out, errs, info, more)
		}
	}
}

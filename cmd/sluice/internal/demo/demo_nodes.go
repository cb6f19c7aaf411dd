package demo

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/e2e/check"
)

// demoCluster is the nodes of a demo with several: each a process of this same
// program, with ports that stay when it is started again.
type demoCluster struct {
	nodes []*demoNode
	news  chan string // lines to show
	busy  sync.WaitGroup
	stop  context.CancelFunc
	over  context.Context

	mu    sync.Mutex
	next  int  // the node to kill
	under bool // one is down, or comes back
}

// demoNode is one of them.
type demoNode struct {
	name, kafka, http, cluster, data, log string
	number                                int32
	args                                  []string

	cmd   *exec.Cmd
	ready chan struct{}
	ended chan struct{}
}

// demoReplicas is how many nodes keep each partition of a demo.
func demoReplicas(nodes int) int { return min(nodes, 3) }

// nodeReadyMax is how long a node of the demo may take to be ready.
const nodeReadyMax = 60 * time.Second

// startCluster starts so many nodes in dir and waits until all of them serve.
func startCluster(ctx context.Context, dir string, count int) (*demoCluster, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	c := &demoCluster{news: make(chan string, 16)}
	c.over, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	var names, routes []string
	for i := range count {
		n := &demoNode{name: fmt.Sprintf("n%d", i+1), number: int32(i + 1)}
		for _, addr := range []*string{&n.kafka, &n.http, &n.cluster} {
			if *addr, err = check.FreeAddr(); err != nil {
				return nil, err
			}
		}
		n.data, n.log = filepath.Join(dir, n.name), filepath.Join(dir, n.name+".log")
		c.nodes = append(c.nodes, n)
		names, routes = append(names, n.name), append(routes, "nats://"+n.cluster)
	}
	for _, n := range c.nodes {
		n.args = []string{self, "serve", "--node", n.name, "--data", n.data, "--kafka", n.kafka, "--http", n.http, "--cluster", n.cluster,
			"--routes", strings.Join(slices.DeleteFunc(slices.Clone(routes), func(r string) bool { return r == "nats://"+n.cluster }), ","),
			"--bootstrap", strings.Join(names, ","), "--ready-json", "--drain", "5s", "--auto-create-topics", "--allow-chaos"}
		if err := n.start(); err != nil {
			c.end()
			return nil, err
		}
	}
	for _, n := range c.nodes {
		if err := n.await(ctx); err != nil {
			c.end()
			return nil, err
		}
	}
	return c, nil
}

func (n *demoNode) start() error {
	log, err := os.OpenFile(n.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(n.args[0], n.args[1:]...)
	cmd.Stderr = log
	// A Ctrl-C on the terminal is for the demo, which ends its nodes in order.
	cmd.SysProcAttr = nodeProcess()
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("node %s: %w", n.name, err)
	}
	ready, ended := make(chan struct{}), make(chan struct{})
	n.cmd, n.ready, n.ended = cmd, ready, ended
	go func() {
		lines := bufio.NewScanner(out)
		for told := false; lines.Scan(); {
			if !told && json.Valid(lines.Bytes()) {
				close(ready)
				told = true
			}
		}
		cmd.Wait()
		close(ended)
	}()
	return nil
}

// await returns when the node serves.
func (n *demoNode) await(ctx context.Context) error {
	select {
	case <-n.ready:
		return nil
	case <-n.ended:
		return fmt.Errorf("node %s exited: %s", n.name, n.lastWords())
	case <-time.After(nodeReadyMax):
		return fmt.Errorf("node %s is not ready after %s: %s", n.name, nodeReadyMax, n.lastWords())
	case <-ctx.Done():
		return ctx.Err()
	}
}

// lastWords are the last lines of the node's log.
func (n *demoNode) lastWords() string {
	text, _ := os.ReadFile(n.log)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-5):], "; ")
}

// joinFlags are the settings with which a further node joins.
func (c *demoCluster) joinFlags() map[string]string {
	var routes []string
	for _, n := range c.nodes {
		routes = append(routes, "nats://"+n.cluster)
	}
	return map[string]string{"cluster": "127.0.0.1:0", "routes": strings.Join(routes, ","), "broker-id": fmt.Sprint(len(c.nodes) + 1)}
}

// seeds are where clients connect to.
func (c *demoCluster) seeds() (addrs []string) {
	for _, n := range c.nodes {
		addrs = append(addrs, n.kafka)
	}
	return addrs
}

// backAfter is how long a killed node stays away at least: long enough to see
// that the others do without it.
const backAfter = time.Second

// backAfterKey is the same after k, when somebody may be watching the console.
const backAfterKey = 8 * time.Second

// kill ends the next node by kill -9, and starts it again when others lead what
// it led. It says no when one is away already.
func (c *demoCluster) kill(admin *kadm.Client, away time.Duration, back func()) (killed string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.under {
		return "", false
	}
	n := c.nodes[c.next%len(c.nodes)]
	c.next++
	c.under = true
	led := leaders(c.over, admin)[n.number]
	at := time.Now()
	n.cmd.Process.Kill()
	<-n.ended
	c.busy.Go(func() {
		defer func() {
			c.mu.Lock()
			c.under = false
			c.mu.Unlock()
		}()
		c.watch(admin, n, at, away, back)
	})
	return fmt.Sprintf("node %s (kill -9); it led %s of %s", n.name, cli.Plural(led, "partition"), demoTopic), true
}

// watch sees a killed node through until it serves again.
func (c *demoCluster) watch(admin *kadm.Client, n *demoNode, at time.Time, away time.Duration, back func()) {
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
	for led := -1; led != demoPartitions; {
		select {
		case <-look.C:
		case <-c.over.Done():
			return
		}
		if led = 0; c.over.Err() == nil {
			for node, count := range leaders(c.over, admin) {
				if node != n.number {
					led += count
				}
			}
		}
	}
	c.tell("every partition has a leader without %s after %d ms", n.name, time.Since(at).Milliseconds())
	select {
	case <-time.After(time.Until(at.Add(away))):
	case <-c.over.Done():
		return
	}
	again := time.Now()
	err := n.start()
	if err == nil {
		err = n.await(c.over)
	}
	if err != nil {
		c.tell("%v", err)
		return
	}
	c.tell("%s is back %d ms after its restart", n.name, time.Since(again).Milliseconds())
	back()
}

// tell has a line shown, while somebody shows lines.
func (c *demoCluster) tell(format string, args ...any) {
	select {
	case c.news <- fmt.Sprintf(format, args...):
	case <-c.over.Done():
	}
}

// leaders counts the partitions of the topic that each node leads.
func leaders(ctx context.Context, admin *kadm.Client) map[int32]int {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	counts := map[int32]int{}
	topics, err := admin.ListTopics(ctx, demoTopic)
	if err != nil {
		return counts
	}
	for _, p := range topics[demoTopic].Partitions {
		if p.Leader > 0 && p.Err == nil {
			counts[p.Leader]++
		}
	}
	return counts
}

// away says whether a killed node is not back yet.
func (c *demoCluster) away() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.under
}

// nodeStopMax is how long a node of the demo may take to end in order.
const nodeStopMax = 20 * time.Second

// end stops all nodes, in order if they let it.
func (c *demoCluster) end() error {
	c.stop()
	c.busy.Wait()
	var errs []error
	for _, n := range c.nodes {
		if n.cmd != nil {
			n.cmd.Process.Signal(syscall.SIGTERM)
		}
	}
	late := time.After(nodeStopMax)
	for _, n := range c.nodes {
		if n.cmd == nil {
			continue
		}
		select {
		case <-n.ended:
		case <-late:
			n.cmd.Process.Kill()
			<-n.ended
			errs = append(errs, fmt.Errorf("node %s did not stop within %s", n.name, nodeStopMax))
		}
	}
	return errors.Join(errs...)
}

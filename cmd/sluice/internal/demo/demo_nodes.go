package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/cmd/sluice/internal/localnode"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// demoCluster is the nodes of a demo with several: each a process of this same
// program, with ports that stay when it is started again.
type demoCluster struct {
	nodes []*localnode.Node
	news  chan string // lines to show
	busy  sync.WaitGroup
	stop  context.CancelFunc
	over  context.Context

	mu    sync.Mutex
	next  int  // the node to kill
	under bool // one is down, or comes back
}

// demoReplicas is how many nodes keep each partition of a demo.
func demoReplicas(nodes int) int { return min(nodes, 3) }

// startCluster starts so many nodes in dir and waits until all of them serve.
func startCluster(ctx context.Context, dir string, count int) (*demoCluster, error) {
	nodes, err := localnode.Plan(dir, count)
	if err != nil {
		return nil, err
	}
	c := &demoCluster{nodes: nodes, news: make(chan string, 16)}
	c.over, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	for _, n := range c.nodes {
		if err := n.Start(); err != nil {
			c.end()
			return nil, err
		}
	}
	for _, n := range c.nodes {
		if err := n.Await(ctx); err != nil {
			c.end()
			return nil, err
		}
	}
	return c, nil
}

// joinFlags are the settings with which a further node joins.
func (c *demoCluster) joinFlags() map[string]string {
	var routes []string
	for _, n := range c.nodes {
		routes = append(routes, "nats://"+n.Cluster)
	}
	return map[string]string{"cluster": "127.0.0.1:0", "routes": strings.Join(routes, ","), "broker-id": fmt.Sprint(len(c.nodes) + 1)}
}

// seeds are where clients connect to.
func (c *demoCluster) seeds() (addrs []string) {
	for _, n := range c.nodes {
		addrs = append(addrs, n.Kafka)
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
	led := leaders(c.over, admin)[n.Number]
	at := time.Now()
	n.Kill()
	c.busy.Go(func() {
		defer func() {
			c.mu.Lock()
			c.under = false
			c.mu.Unlock()
		}()
		c.watch(admin, n, at, away, back)
	})
	return fmt.Sprintf("node %s (kill -9); it led %s of %s", n.Name, plural.Count(led, "partition"), demoTopic), true
}

// watch sees a killed node through until it serves again.
func (c *demoCluster) watch(admin *kadm.Client, n *localnode.Node, at time.Time, away time.Duration, back func()) {
	for led := -1; led != demoPartitions; {
		if !backoff.Sleep(c.over, 20*time.Millisecond) {
			return
		}
		led = 0
		for node, count := range leaders(c.over, admin) {
			if node != n.Number {
				led += count
			}
		}
	}
	c.tell("every partition has a leader without %s after %d ms", n.Name, time.Since(at).Milliseconds())
	if !backoff.Sleep(c.over, time.Until(at.Add(away))) {
		return
	}
	again := time.Now()
	err := n.Start()
	if err == nil {
		err = n.Await(c.over)
	}
	if err != nil {
		c.tell("%v", err)
		return
	}
	c.tell("%s is back %d ms after its restart", n.Name, time.Since(again).Milliseconds())
	back()
}

// tell has a line shown, while somebody shows lines.
func (c *demoCluster) tell(format string, args ...any) {
	_ = task.Send(c.over, c.news, fmt.Sprintf(format, args...))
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
		_ = n.Signal(syscall.SIGTERM) // it may be down
	}
	late := time.After(nodeStopMax)
	for _, n := range c.nodes {
		select {
		case <-n.Exited():
		case <-late:
			n.Kill()
			errs = append(errs, fmt.Errorf("node %s did not stop within %s", n.Name, nodeStopMax))
		}
	}
	return errors.Join(errs...)
}

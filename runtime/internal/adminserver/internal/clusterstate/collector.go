package clusterstate

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// A snapshot is shared for minAge, and in a large cluster for agePerItem for each
	// partition and committed offset, up to maxAge. That bounds the CPU time of viewers.
	minAge     = 900 * time.Millisecond
	agePerItem = 100 * time.Microsecond
	maxAge     = 10 * time.Second

	// Rates are measured against a snapshot that is one to two rateWindows old. Without one
	// younger than baselineMaxAge, the first caller waits firstWindow for a second reading.
	rateWindow     = 5 * time.Second
	baselineMaxAge = time.Minute
	firstWindow    = 250 * time.Millisecond
)

// Local is what a node says of itself, apart from its broker.
type Local struct {
	Node        admin.NodeState // the fields from Version on, and Name
	Failures    []admin.Failure // with Path, and without Subject and Node
	Agents      []agent.Status
	Definitions []topologies.Agent
	// OwnCluster says whether these bootstrap servers belong to this cluster.
	OwnCluster func(servers string) bool
}

// Options connect a Collector to its node.
type Options struct {
	Peers  *peerhttp.Network
	Broker func() *broker.Broker // returns nil while there is none
	Local  func() Local
	Fleet  *fleet.Service // may be nil
}

// Collector makes snapshots. It is safe for concurrent use.
type Collector struct {
	o Options

	mu      sync.Mutex
	current *Snapshot
	expires time.Time
	changes int      // calls of Invalidate
	running *refresh // nil: none

	// These belong to the running refresh.
	fetchers     map[int32]*fetcher
	older, newer *Snapshot // baselines for rates
	lagTimes     lagTimer
}

type refresh struct {
	changes int
	done    chan struct{}
	result  *Snapshot
	err     error
}

// NewCollector returns a collector. It does nothing until it is asked.
func NewCollector(o Options) *Collector {
	return &Collector{o: o, fetchers: map[int32]*fetcher{}, lagTimes: newLagTimer()}
}

// Snapshot returns the cluster's state of about a second ago at most, or of a few seconds ago
// with many thousands of partitions. Nodes that do not answer are marked in it, and
// are no error.
func (c *Collector) Snapshot(ctx context.Context) (*Snapshot, error) {
	c.mu.Lock()
	wanted := c.changes
	for {
		if s := c.current; time.Now().Before(c.expires) {
			c.mu.Unlock()
			return s, nil
		}
		if c.running == nil {
			c.running = &refresh{changes: c.changes, done: make(chan struct{})}
			running, previous := c.running, c.current
			task.Go(task.Logged(nil, "cluster state"), func() { c.refresh(running, previous) })
		}
		r := c.running
		c.mu.Unlock()
		if err := task.Wait(ctx, r.done); err != nil {
			return nil, err
		}
		if r.changes >= wanted {
			return r.result, r.err
		}
		c.mu.Lock()
	}
}

// Invalidate makes later calls of Snapshot see what has changed until now.
func (c *Collector) Invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changes++
	c.expires = time.Time{}
}

func (c *Collector) refresh(r *refresh, previous *Snapshot) {
	r.result, r.err = recovering(func() (*Snapshot, error) { return c.next(previous), nil })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current, c.running = r.result, nil
	if r.err == nil && r.changes == c.changes {
		c.expires = r.result.At.Add(min(max(minAge, time.Duration(r.result.items())*agePerItem), maxAge))
	}
	close(r.done)
}

// recovering does for a goroutine what net/http does for a handler: looking at a node must not end it.
func recovering[T any](fn func() (T, error)) (_ T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("internal error, please report it: %v\n%s", p, debug.Stack())
		}
	}()
	return fn()
}

// next returns the snapshot after previous, which may be nil.
func (c *Collector) next(previous *Snapshot) *Snapshot {
	if previous != nil && time.Since(previous.At) <= baselineMaxAge {
		return c.gather(previous)
	}
	first := c.gather(new(Snapshot))
	c.older, c.newer = first, first
	if !first.hasCounters() {
		return first
	}
	time.Sleep(firstWindow - time.Since(first.At))
	return c.gather(first)
}

func (c *Collector) gather(previous *Snapshot) *Snapshot {
	now := time.Now()
	switch {
	case now.Sub(previous.At) >= rateWindow:
		c.older, c.newer = previous, previous
	case now.Sub(c.newer.At) >= rateWindow:
		c.older, c.newer = c.newer, previous
	}
	j := &join{s: &Snapshot{At: now}, previous: previous, baseline: c.older, answers: c.ask()}
	if b := c.o.Broker(); b != nil {
		j.leaders, j.lagReader, j.image = b.Leaders, b.LagReader, b.Catalog.Controller().Image()
	}
	if c.o.Fleet != nil {
		j.s.addFleet(c.o.Fleet.View(context.Background(), fleet.Query{}))
	}
	j.run(&c.lagTimes)
	return j.s
}

// answer is a node with its report, or the reason why there is none.
type answer struct {
	peerhttp.Member
	report *report
	err    error
	timely bool
}

// ask gets the reports of all nodes within reportWait.
func (c *Collector) ask() []answer {
	started := clock()
	members := c.o.Peers.Members()
	var pending []<-chan struct{}
	fetchers := make(map[int32]*fetcher, len(members))
	for _, m := range members {
		f := c.fetchers[m.ID]
		if f == nil || !m.Up { // what a dead process was asked must not hold up its successor
			f = new(fetcher)
		}
		fetchers[m.ID] = f
		if done := f.start(m, c.fetchReport); done != nil {
			pending = append(pending, done)
		}
	}
	c.fetchers = fetchers
	ctx, cancel := context.WithTimeout(context.Background(), reportWait)
	defer cancel()
	for _, done := range pending {
		_ = task.Wait(ctx, done)
	}
	answers := make([]answer, len(members))
	for i, m := range members {
		r, err := fetchers[m.ID].result()
		answers[i] = answer{Member: m, report: r, err: err, timely: r != nil && r.at >= started}
	}
	return answers
}

func (s *Snapshot) hasCounters() bool {
	return len(s.Agents) > 0 || slices.ContainsFunc(s.Topics, func(t Topic) bool { return t.Records > 0 && !t.Internal })
}

func (s *Snapshot) items() (n int) {
	for i := range s.Topics {
		n += len(s.Topics[i].Partitions)
	}
	for i := range s.Groups {
		n += len(s.Groups[i].Offsets)
	}
	return n
}

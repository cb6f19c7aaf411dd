package hdfs

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// excludeFor is about how long a NameNode takes to declare a DataNode dead, and
	// meanwhile it goes on offering it.
	excludeFor = 10 * time.Minute
	// recheckEvery is how often excluded DataNodes are probed while blocks lack replicas.
	recheckEvery = 10 * time.Second

	// A pipeline that is silent for suspectAfter has its DataNodes probed, and one that does
	// not answer within probeTimeout is dropped. DataNodes take a minute to notice that.
	suspectAfter = 4 * time.Second
	probeTimeout = 6 * time.Second
)

// exclusions are the DataNodes that have failed. All files share them, so that only the
// first one pays for finding out.
type exclusions struct {
	mu        sync.Mutex
	nodes     map[string]exclusion
	rechecked time.Time
}

type exclusion struct {
	node  datanode
	dead  bool // unreachable, so that open pipelines need not wait for it either
	since time.Time
}

// add reports whether the node is new to the set.
func (e *exclusions) add(node datanode, dead bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.nodes == nil {
		e.nodes = map[string]exclusion{}
	}
	_, known := e.nodes[node.String()]
	e.nodes[node.String()] = exclusion{node, dead, time.Now()}
	return !known
}

func (e *exclusions) remove(node datanode) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.nodes, node.String())
}

func (e *exclusions) list() (nodes []datanode) {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.nodes, func(_ string, x exclusion) bool { return time.Since(x.since) > excludeFor })
	for _, x := range e.nodes {
		nodes = append(nodes, x.node)
	}
	return nodes
}

// firstDead returns the position of the first of nodes that is known to be dead, or -1.
func (e *exclusions) firstDead(nodes []datanode) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.nodes) == 0 {
		return -1
	}
	return slices.IndexFunc(nodes, func(node datanode) bool {
		x, ok := e.nodes[node.String()]
		return ok && x.dead && time.Since(x.since) <= excludeFor
	})
}

func (e *exclusions) recheckDue() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.nodes) == 0 || time.Since(e.rechecked) < recheckEvery {
		return false
	}
	e.rechecked = time.Now()
	return true
}

func (c *Client) exclude(culprit *nodeError) {
	if c.excluded.add(culprit.node, culprit.dead) {
		c.cfg.Log.Warn("DataNode failed; writing to the others", "datanode", culprit.node.String(), "err", culprit.err)
	}
}

// readmit probes the excluded DataNodes in the background, and takes back those that answer.
func (c *Client) readmit(b block) {
	if !c.excluded.recheckDue() {
		return
	}
	for _, node := range c.excluded.list() {
		task.Go(task.Logged(c.cfg.Log, "DataNode probe"), func() {
			if c.probe(c.alive, node, &b) == nil && c.alive.Err() == nil {
				c.excluded.remove(node)
				c.cfg.Log.Info("DataNode answers again", "datanode", node.String())
			}
		})
	}
}

var errSilent = errors.New("does not answer")

// probe returns an error if a DataNode is unreachable or hangs. A refusal is a sign of life.
func (c *Client) probe(caller context.Context, node datanode, b *block) error {
	ctx, cancel := context.WithTimeout(caller, probeTimeout)
	defer cancel()
	t, err := c.startTransfer(ctx, node, b, opReadBlock, pb.Builder{}.Message(1, b.operationHeader(c.name)).Int(2, 0).Int(3, 0))
	if err == nil {
		_ = t.Close()
		return nil
	}
	switch op, ok := errors.AsType[*net.OpError](err); {
	case caller.Err() != nil, errors.Is(err, ErrNoNameNode): // which hands out encryption keys
		return nil
	case ctx.Err() != nil:
		return errSilent
	case ok && op.Op == "dial":
		return op.Err
	}
	return nil
}

// nodeError attributes a failure of a pipeline to one DataNode.
type nodeError struct {
	node datanode
	err  error
	dead bool // found by a probe
}

func (e *nodeError) Error() string { return "DataNode " + e.node.String() + ": " + e.err.Error() }

// findDead returns a DataNode of the block that fails a probe or has failed one, or nil.
func (c *Client) findDead(ctx context.Context, b *block) *nodeError {
	if i := c.excluded.firstDead(b.nodes); i >= 0 {
		return &nodeError{b.nodes[i], errSilent, true}
	}
	errs := task.Map(b.nodes, func(node datanode) error { return c.probe(ctx, node, b) })
	for i, err := range errs {
		if err != nil {
			return &nodeError{b.nodes[i], err, true}
		}
	}
	return nil
}

// watch calls fail if a DataNode of the block turns out dead, or Config.Timeout passes,
// before stop is called. It costs a timer unless the wait is long. While sent grows the time does
// not count, and a probe may only be late behind the packets on a slow link.
func (c *Client) watch(b *block, sent func() uint64, fail func(error)) (stop func()) {
	ctx, cancel := context.WithCancel(c.alive)
	deadline := time.Now().Add(c.cfg.Timeout)
	atStart := sent()
	first := suspectAfter
	if c.excluded.firstDead(b.nodes) >= 0 {
		first = 0
	}
	timer := time.AfterFunc(first, task.Guard(task.Logged(c.cfg.Log, "DataNode watch", fail), func() {
		before := sent()
		if before != atStart {
			deadline = time.Now().Add(c.cfg.Timeout)
		}
		for ctx.Err() == nil {
			dead := c.findDead(ctx, b)
			switch now := sent(); {
			case ctx.Err() != nil:
				return
			case now != before && c.excluded.firstDead(b.nodes) < 0:
				before = now
				deadline = time.Now().Add(c.cfg.Timeout)
			case dead != nil:
				fail(dead)
				return
			case time.Now().After(deadline):
				fail(errors.New("no acknowledgement within " + c.cfg.Timeout.String()))
				return
			}
			backoff.Sleep(ctx, suspectAfter)
		}
	}))
	return func() { timer.Stop(); cancel() }
}

package hdfs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// maxCalls bounds the concurrent calls, each of which has a connection to itself.
	maxCalls = 16
	// failoverAfter is how long one of several NameNodes may be silent before the next is tried.
	failoverAfter = 8 * time.Second
	// maxIdle is how long an unused connection is trusted: a firewall may drop it unseen.
	maxIdle = time.Minute
	// failFastFor is how long calls fail at once after one has timed out. Otherwise
	// closing 500 files would take 500 timeouts.
	failFastFor = 2 * time.Second
)

var callBackoff = backoff.Policy{Min: 20 * time.Millisecond, Max: time.Second}

// namenodes sends calls to whichever NameNode of a name service is active.
type namenodes struct {
	cfg      *Config
	clientID []byte
	lastCall atomic.Int32
	active   atomic.Int32   // index of the NameNode that answered last
	slots    task.Semaphore // of maxCalls

	mu      sync.Mutex
	idle    []idleConn
	closed  bool
	downErr error // of the last call that timed out
	downAt  time.Time
}

type idleConn struct {
	net.Conn
	node  int
	since time.Time
}

func newNameNodes(cfg *Config) *namenodes {
	n := &namenodes{cfg: cfg, clientID: make([]byte, 16), slots: make(task.Semaphore, maxCalls)}
	_, _ = rand.Read(n.clientID) // never fails
	return n
}

// call retries until a NameNode gives a definite answer, or Config.Timeout has passed.
func (n *namenodes) call(caller context.Context, method string, request pb.Builder) (pb.Message, error) {
	if err := n.unavailable(); err != nil {
		return pb.Message{}, err
	}
	ctx, cancel := context.WithTimeout(caller, n.cfg.Timeout)
	defer cancel()
	c := &call{id: n.lastCall.Add(1) & math.MaxInt32, method: method, request: request}
	count := len(n.cfg.NameNodes)
	failures := make([]error, count)
	for node := int(n.active.Load()); ctx.Err() == nil; c.retries++ {
		reply, err := n.attempt(ctx, node, c)
		switch remote := thrown(err); {
		case remote.Class == "RetriableException", remote.Class == "NotReplicatedYetException":
			failures[node] = err
			_ = callBackoff.Wait(ctx, c.retries)
		case err == nil, remote.Class != "" && remote.Class != "StandbyException" && remote.Class != "ObserverRetryOnActiveException":
			if int(n.active.Swap(int32(node))) != node {
				n.cfg.Log.Info("switched to the active NameNode", "namenode", n.cfg.NameNodes[node])
			}
			return reply, err
		case errors.Is(err, errNotRPC) && count == 1:
			return reply, &unavailableError{n.cfg.NameNodes, []error{err}}
		case isAuthError(err) && c.retries+1 >= count: // each NameNode has been tried
			return reply, fmt.Errorf("cannot authenticate to the NameNode %s: %w", n.cfg.NameNodes[node], err)
		default:
			if ctx.Err() == nil || failures[node] == nil {
				failures[node] = err
			}
			if node = (node + 1) % count; (c.retries+1)%count == 0 {
				_ = callBackoff.Wait(ctx, c.retries/count)
			}
		}
	}
	if errors.Is(caller.Err(), context.Canceled) {
		return pb.Message{}, caller.Err()
	}
	err := &unavailableError{n.cfg.NameNodes, failures}
	if caller.Err() == nil {
		n.mu.Lock()
		n.downErr, n.downAt = err, time.Now()
		n.mu.Unlock()
	}
	return pb.Message{}, err
}

func (n *namenodes) unavailable() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return net.ErrClosed
	}
	if n.downErr != nil && time.Since(n.downAt) < failFastFor {
		return n.downErr
	}
	return nil
}

func (n *namenodes) attempt(ctx context.Context, node int, c *call) (reply pb.Message, err error) {
	if err := n.slots.Acquire(ctx); err != nil {
		return reply, err
	}
	defer n.slots.Release()
	if count := len(n.cfg.NameNodes); count > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, min(failoverAfter, n.cfg.Timeout/time.Duration(count)))
		defer cancel()
	}
	conn := n.take(node)
	if conn == nil {
		if conn, err = dialNameNode(ctx, n.cfg, n.cfg.NameNodes[node], n.clientID); err != nil {
			return reply, err
		}
	}
	var reusable bool
	err = during(ctx, conn, func() (err error) {
		reply, reusable, err = c.exchange(conn, n.clientID)
		return err
	})
	if reusable && ctx.Err() == nil {
		n.put(node, conn)
		return reply, err
	}
	_ = conn.Close()
	n.dropIdle(func(c idleConn) bool { return c.node == node }) // they are likely broken too
	return reply, err
}

func (n *namenodes) take(node int) net.Conn {
	n.dropIdle(func(c idleConn) bool { return c.node != node || time.Since(c.since) > maxIdle })
	n.mu.Lock()
	defer n.mu.Unlock()
	last := len(n.idle) - 1
	if last < 0 || n.idle[last].node != node {
		return nil
	}
	conn := n.idle[last].Conn
	n.idle = n.idle[:last]
	return conn
}

func (n *namenodes) put(node int, conn net.Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		_ = conn.Close()
		return
	}
	n.idle = append(n.idle, idleConn{conn, node, time.Now()})
}

func (n *namenodes) dropIdle(drop func(idleConn) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	kept := n.idle[:0]
	for _, c := range n.idle {
		if drop(c) {
			_ = c.Close()
		} else {
			kept = append(kept, c)
		}
	}
	n.idle = kept
}

func (n *namenodes) close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.dropIdle(func(idleConn) bool { return true })
}

// unavailableError says what each NameNode did instead of answering a call.
type unavailableError struct {
	addresses []string
	failures  []error // nil where it was not tried
}

func (e *unavailableError) Error() string {
	var each []string
	for i, err := range e.failures {
		if op, ok := errors.AsType[*net.OpError](err); ok {
			err = op.Err // without the addresses
		}
		switch {
		case err == nil:
		case thrown(err).Class == "StandbyException":
			each = append(each, e.addresses[i]+" is standby")
		case errors.Is(err, context.DeadlineExceeded):
			each = append(each, e.addresses[i]+" did not answer in time")
		default:
			each = append(each, fmt.Sprintf("%s: %v", e.addresses[i], err))
		}
	}
	if len(each) == 0 {
		return "no time was left to call the NameNode"
	}
	return ErrNoNameNode.Error() + ": " + strings.Join(each, ", ")
}

func (e *unavailableError) Unwrap() error { return ErrNoNameNode }

package webhdfs

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
)

const (
	failoverWait  = 15 * time.Second // how long after an outage began calls wait for a new active NameNode
	failoverPause = 250 * time.Millisecond
	timeoutMemory = time.Second // how long calls fail at once after a timeout, so that a loop over files waits once
)

// nameNodes finds the active NameNode.
type nameNodes struct {
	addresses []string

	mu        sync.Mutex
	active    int       // index of the last that answered
	downSince time.Time // zero while one answers
	timeout   error     // of the last round, if it timed out
	timeoutAt time.Time
}

// try calls attempt with one address after the other until an active NameNode answers.
func (n *nameNodes) try(ctx context.Context, timeout time.Duration, attempt func(context.Context, string) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout+failoverPause)
	defer cancel()
	for {
		answered, err := n.round(ctx, timeout/time.Duration(len(n.addresses)), attempt)
		if answered || ctx.Err() != nil || !n.failed(err) {
			return err
		}
		if !backoff.Sleep(ctx, failoverPause) {
			return err
		}
	}
}

func (n *nameNodes) round(ctx context.Context, each time.Duration, attempt func(context.Context, string) error) (answered bool, failures error) {
	n.mu.Lock()
	first, recent := n.active, n.timeout
	if time.Since(n.timeoutAt) > timeoutMemory {
		recent = nil
	}
	n.mu.Unlock()
	if recent != nil {
		return true, recent
	}
	for i := range n.addresses {
		i = (first + i) % len(n.addresses)
		ctx, cancel := context.WithTimeout(ctx, each)
		err := attempt(ctx, n.addresses[i])
		cancel()
		if remote, ok := errors.AsType[*RemoteError](err); err == nil || ok && remote.Exception != "" && !remote.standby() {
			n.mu.Lock()
			n.active, n.downSince = i, time.Time{}
			n.mu.Unlock()
			return true, err
		}
		if err = fmt.Errorf("NameNode %s: %w", n.addresses[i], err); failures == nil {
			failures = err
		} else {
			failures = fmt.Errorf("%w; %w", failures, err)
		}
	}
	return false, failures
}

// failed notes a round in which none answered, and reports whether to wait for a failover.
func (n *nameNodes) failed(err error) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.downSince.IsZero() {
		n.downSince = time.Now()
	}
	if timedOut(err) {
		n.timeout, n.timeoutAt = err, time.Now()
		return false
	}
	return len(n.addresses) > 1 && time.Since(n.downSince) < failoverWait
}

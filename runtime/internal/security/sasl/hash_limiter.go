package sasl

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// restFactor is how many times as long as a failed check took its slot stays idle:
// guessing gets at most a quarter of the CPUs.
const restFactor = 3

type hostKey struct{}

// WithHost notes the client's address, so that hosts take turns at password checks.
func WithHost(ctx context.Context, host string) context.Context {
	return context.WithValue(ctx, hostKey{}, host)
}

// hashLimiter bounds the CPU time of password hashing. Only one check of each host
// waits for a slot, so a host with many connections delays others by one check.
type hashLimiter struct {
	slots chan struct{}

	mu    sync.Mutex
	hosts map[string]*hostQueue
}

type hostQueue struct {
	turn    chan struct{}
	members int
}

func newHashLimiter(cpus int) *hashLimiter {
	return &hashLimiter{slots: make(chan struct{}, cpus), hosts: map[string]*hostQueue{}}
}

// run calls check when its turn has come, and returns its error.
func (l *hashLimiter) run(ctx context.Context, check func() error) error {
	host, _ := ctx.Value(hostKey{}).(string)
	queue := l.join(host)
	defer l.leave(host, queue)
	if err := acquire(ctx, queue.turn); err != nil {
		return err
	}
	err := acquire(ctx, l.slots)
	<-queue.turn
	if err != nil {
		return err
	}
	began := time.Now()
	if err = check(); err != nil {
		time.AfterFunc(restFactor*time.Since(began), func() { <-l.slots })
	} else {
		<-l.slots
	}
	return err
}

func acquire(ctx context.Context, semaphore chan<- struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting behind other password checks: %w", context.Cause(ctx))
	}
}

func (l *hashLimiter) join(host string) *hostQueue {
	l.mu.Lock()
	defer l.mu.Unlock()
	queue := l.hosts[host]
	if queue == nil {
		queue = &hostQueue{turn: make(chan struct{}, 1)}
		l.hosts[host] = queue
	}
	queue.members++
	return queue
}

func (l *hashLimiter) leave(host string, queue *hostQueue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if queue.members--; queue.members == 0 {
		delete(l.hosts, host)
	}
}

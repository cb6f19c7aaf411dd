// Package faultpoint holds the injected faults that actors look for as they work: pauses,
// failing sinks and a shifted wall clock. A node without --allow-chaos has a nil *Set.
package faultpoint

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// ErrInjected is the error of a delivery that FailSink made fail.
var ErrInjected = errors.New("failure injected by sluice chaos fail-sink")

// Set is the faults of one node. It is safe for concurrent use. The methods that
// only look at it may be called on nil, which has no faults.
type Set struct {
	offset atomic.Int64 // of the wall clock, in nanoseconds

	mu     sync.RWMutex
	pauses map[string]chan struct{} // by actor path; closed on resume
	sinks  map[string]float64       // by path, the share of deliveries that fail
}

// New returns a set without faults.
func New() *Set {
	return &Set{pauses: map[string]chan struct{}{}, sinks: map[string]float64{}}
}

// Pause marks the actor at path and all below it as paused. Pauses of one path must not
// overlap. Use supervise.Tree.Pause, which also holds their mailboxes.
func (s *Set) Pause(path string) (resume func()) {
	resumed := make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pauses[path] = resumed
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.pauses, path)
		close(resumed)
	}
}

// Paused reports whether the actor at path, or one above it, is paused.
func (s *Set) Paused(path string) bool { return s != nil && s.pauseOf(path) != nil }

// AwaitResume blocks while the actor at path is paused. Work that an actor does outside
// its mailbox calls it before each step. It fails only if ctx ends during a pause.
func (s *Set) AwaitResume(ctx context.Context, path string) error {
	if s == nil {
		return nil
	}
	for resumed := s.pauseOf(path); resumed != nil; resumed = s.pauseOf(path) {
		select {
		case <-resumed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (s *Set) pauseOf(path string) <-chan struct{} {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for paused, resumed := range s.pauses {
		if rest, ok := strings.CutPrefix(path, paused); ok && (rest == "" || rest[0] == '/') {
			return resumed
		}
	}
	return nil
}

// FailSink makes a share, from 0 to 1, of the deliveries of a sink or sink group fail.
// Failures of one path must not overlap.
func (s *Set) FailSink(path string, share float64) (heal func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sinks[path] = share
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.sinks, path)
	}
}

// FailureShare is the share of a sink's deliveries that fail. group is the name of its actor.
func (s *Set) FailureShare(agent, group, sink string) float64 {
	if s == nil {
		return 0
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.sinks) == 0 {
		return 0
	}
	return max(s.sinks[SinkPath(agent, group)], s.sinks[SinkPath(agent, sink)])
}

// DeliveryError returns ErrInjected if the sink's next delivery is to fail.
func (s *Set) DeliveryError(agent, group, sink string) error {
	if share := s.FailureShare(agent, group, sink); share > 0 && rand.Float64() < share {
		return ErrInjected
	}
	return nil
}

// SinkPath is how FailSink names a sink or a sink group.
func SinkPath(agent, name string) string { return "agent/" + agent + "/sink/" + name }

// ShiftClock sets the offset of Now from the machine's clock. Zero heals it.
func (s *Set) ShiftClock(offset time.Duration) { s.offset.Store(int64(offset)) }

// ClockOffset is how far Now is ahead of the machine's clock.
func (s *Set) ClockOffset() time.Duration {
	if s == nil {
		return 0
	}
	return time.Duration(s.offset.Load())
}

// Now is the node's wall time, for timestamps. Never measure a duration with it.
func (s *Set) Now() time.Time {
	if s == nil {
		return time.Now()
	}
	return time.Now().Add(s.ClockOffset())
}

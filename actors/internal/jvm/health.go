package jvm

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// thrownFor is how long an exception counts as a problem when nothing follows it. A source
// that is not ready may get no more requests, and would never recover otherwise.
const thrownFor = 10 * time.Second

// Observer hears how a Plugin is doing, to show it in the actor tree. It must not block.
type Observer interface {
	// Failed says that the plugin does not work, and when it is restarted (0: it is not).
	Failed(err error, retry time.Duration)
	// Recovered says that it works again, and whether it has a new JVM.
	Recovered(restarted bool)
}

type observerKey struct{}

// WithObserver returns a context under which Supervise reports to o.
func WithObserver(ctx context.Context, o Observer) context.Context {
	return context.WithValue(ctx, observerKey{}, o)
}

// health is the current problem of a Plugin.
type health struct {
	mu       sync.Mutex
	observer Observer // may be nil
	err      error
	since    time.Time
	retryAt  time.Time   // zero unless the JVM is down
	expiry   *time.Timer // of an exception
}

func (h *health) problem() (time.Time, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.since, h.err
}

func (h *health) down(err error, retry time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.retryAt = time.Now().Add(retry)
	h.set(err, retry)
}

// repeat tells the observer again that the JVM is down: the actor's own retries overwrite it.
func (h *health) repeat() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.retryAt.IsZero() {
		h.set(h.err, max(0, time.Until(h.retryAt)))
	}
}

func (h *health) up() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.retryAt = time.Time{}
	h.clear(true)
}

func (h *health) threw(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.retryAt.IsZero() {
		h.set(err, 0)
		h.expiry = time.AfterFunc(thrownFor, task.Guard(task.Logged(nil, "Java plugin health"), h.succeeded))
	}
}

func (h *health) succeeded() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err != nil && h.retryAt.IsZero() {
		h.clear(false)
	}
}

func (h *health) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.observer = nil
	h.clear(false)
}

// set and clear are called with mu held.
func (h *health) set(err error, retry time.Duration) {
	if h.expiry != nil {
		h.expiry.Stop()
	}
	if h.err == nil {
		h.since = time.Now()
	}
	if h.err = err; h.observer != nil {
		h.observer.Failed(err, retry)
	}
}

func (h *health) clear(restarted bool) {
	if h.expiry != nil {
		h.expiry.Stop()
	}
	if h.err = nil; h.observer != nil {
		h.observer.Recovered(restarted)
	}
}

// Groups are counters as Flume's monitoring shows them: by group, such as "SINK.k1", and then by
// name. A value is a number, true or false.
type Groups = map[string]map[string]string

// Counters holds what the JVMs of one component have last reported. The zero value is ready.
type Counters struct {
	mu       sync.Mutex                        // of writers
	byPlugin atomic.Pointer[map[string]Groups] // never changed once stored
}

type countersKey struct{}

// WithCounters returns a context under which Supervise keeps the plugin's counters in c.
func WithCounters(ctx context.Context, c *Counters) context.Context {
	return context.WithValue(ctx, countersKey{}, c)
}

// Groups returns the counters, or nil. The caller must not change the inner maps.
func (c *Counters) Groups() Groups {
	byPlugin := c.byPlugin.Load()
	if byPlugin == nil {
		return nil
	}
	all := Groups{}
	for _, plugin := range slices.Sorted(maps.Keys(*byPlugin)) {
		maps.Copy(all, (*byPlugin)[plugin])
	}
	return all
}

// read replaces the counters of a plugin with those of a frame.
func (c *Counters) read(plugin string, d *Decoder) {
	groups := Groups{}
	for n := d.Int(); n > 0 && !d.in.Failed(); n-- {
		values := map[string]string{}
		groups[d.Text()] = values
		for n := d.Int(); n > 0 && !d.in.Failed(); n-- {
			name := d.Text()
			values[name] = d.Text()
		}
	}
	if d.in.Failed() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	next := map[string]Groups{}
	if before := c.byPlugin.Load(); before != nil {
		maps.Copy(next, *before)
	}
	next[plugin] = groups
	c.byPlugin.Store(&next)
}

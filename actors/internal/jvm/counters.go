package jvm

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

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

package declared

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
)

var retries = backoff.Policy{Min: 200 * time.Millisecond, Max: 10 * time.Second}

type startupKey struct{}

// AtStartup marks a deployment that must not fail for an outage of the registry: nobody would repeat it.
func AtStartup(ctx context.Context) context.Context {
	return context.WithValue(ctx, startupKey{}, true)
}

// IsStartup reports whether ctx comes from AtStartup.
func IsStartup(ctx context.Context) bool { return ctx.Value(startupKey{}) != nil }

// Postpones reports whether a deployment that failed with err should leave its schemas to a Backlog.
func Postpones(ctx context.Context, err error) bool {
	return IsStartup(ctx) && ctx.Err() == nil && errors.Is(err, schema.ErrUnavailable)
}

// Backlog registers the schemas of running topologies once the registry is back.
type Backlog struct {
	client *schema.Client
	log    *slog.Logger

	mu      sync.Mutex
	pending map[string]*pending // by topology
}

type pending struct {
	cancel context.CancelFunc
	err    error // of the last attempt
}

// NewBacklog returns an empty Backlog.
func NewBacklog(client *schema.Client, log *slog.Logger) *Backlog {
	return &Backlog{client: client, log: log, pending: map[string]*pending{}}
}

// Add retries the schemas of t, which have failed with err, until they are registered.
func (b *Backlog) Add(t *topologies.Topology, err error) {
	b.Remove(t.Name)
	b.log.Warn("the topology starts before its schemas are registered", "topology", t.Name, "err", err)
	ctx, cancel := context.WithCancel(context.Background())
	p := &pending{cancel, err}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pending[t.Name] = p
	task.Go(task.Logged(b.log, "schema registration"), func() {
		for attempt := 0; err != nil && retries.Wait(ctx, attempt) == nil; attempt++ {
			if _, err = Plan(ctx, b.client, t.Schemas); err == nil {
				err = Register(ctx, b.client, t.Schemas)
			}
			b.mu.Lock()
			p.err = err
			b.mu.Unlock()
		}
		if err == nil {
			b.log.Info("schemas registered", "topology", t.Name)
		}
	})
}

// Remove ends the retries for a topology.
func (b *Backlog) Remove(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if p := b.pending[name]; p != nil {
		p.cancel()
		delete(b.pending, name)
	}
}

// Close ends all retries.
func (b *Backlog) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range b.pending {
		p.cancel()
	}
}

// Problems say which topologies still wait, and why.
func (b *Backlog) Problems() (problems []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name, p := range b.pending {
		if p.err != nil {
			problems = append(problems, fmt.Sprintf("the schemas of topology %s are not registered yet: %v", name, p.err))
		}
	}
	slices.Sort(problems)
	return problems
}

// Package faults injects the faults of package chaos into a node, and heals them when their
// time is up.
package faults

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/task"
)

// Injector starts one kind of fault on this node and returns the function that ends it.
// The fault is valid and has its defaults. heal is called exactly once: when the time is up,
// on request, or before the node stops. Neither may block for long or call the Registry.
// The Injector of an instant kind may block, and returns no heal.
//
// Except for the network's kinds, two faults of one kind never overlap on the same actor or node.
type Injector func(f chaos.Fault) (heal func(), err error)

// Why a fault is refused. An Injector wraps the first two.
var (
	// ErrNoTarget means that the actor does not run on this node. It may run on another.
	ErrNoTarget = errors.New("no such actor")
	// ErrInvalid is a fault that cannot be injected as it is written.
	ErrInvalid = errors.New("invalid fault")
	// ErrConflict is a fault that cannot start until another one ends.
	ErrConflict = errors.New("conflicting fault")
)

// Registry holds a node's active faults. It is safe for concurrent use.
type Registry struct {
	node   string
	log    *slog.Logger
	closed atomic.Bool

	mu        sync.Mutex
	injectors map[chaos.Kind]Injector
	entries   []*entry // oldest first
}

type entry struct {
	active chaos.Active
	ends   time.Time
	timer  *time.Timer
	heal   func()
}

// NewRegistry returns a registry that knows no kind of fault yet.
func NewRegistry(node string, log *slog.Logger) *Registry {
	return &Registry{node: node, log: log, injectors: map[chaos.Kind]Injector{}}
}

// Register makes a kind of fault available.
func (r *Registry) Register(kind chaos.Kind, inject Injector) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.injectors[kind] = inject
}

// Inject starts f on this node under the given id.
func (r *Registry) Inject(id string, f chaos.Fault) (chaos.Active, error) {
	if err := f.Validate(); err != nil {
		return chaos.Active{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	f = f.WithDefaults()
	if f.Kind.Instant() {
		return r.injectInstant(id, f)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.admit(f); err != nil {
		return chaos.Active{}, err
	}
	heal, err := r.injectors[f.Kind](f)
	if err != nil {
		return chaos.Active{}, err
	}
	now := time.Now()
	e := &entry{
		active: chaos.Active{ID: id, Fault: f, Summary: f.String(), Nodes: []string{r.node}, Started: now},
		ends:   now.Add(time.Duration(f.For)), heal: heal,
	}
	e.timer = time.AfterFunc(time.Duration(f.For), task.Guard(task.Logged(r.log, "fault "+id), func() { r.end(id, "expired") }))
	r.entries = append(r.entries, e)
	r.log.Warn("fault injected", "id", id, "fault", e.active.Summary, "for", f.For.String())
	return e.snapshot(), nil
}

// injectInstant runs the Injector without the lock, which healing a stalled disk needs.
func (r *Registry) injectInstant(id string, f chaos.Fault) (chaos.Active, error) {
	r.mu.Lock()
	inject, err := r.injectors[f.Kind], r.admit(f)
	r.mu.Unlock()
	if err == nil {
		_, err = inject(f)
	}
	if err != nil {
		return chaos.Active{}, err
	}
	r.log.Warn("fault injected", "id", id, "fault", f.String())
	return chaos.Active{ID: id, Fault: f, Summary: f.String(), Nodes: []string{r.node}, Started: time.Now()}, nil
}

func (r *Registry) admit(f chaos.Fault) error {
	switch {
	case r.closed.Load():
		return r.errStopping()
	case r.injectors[f.Kind] == nil:
		return fmt.Errorf("%w: node %s does not support %s", ErrInvalid, r.node, f.Kind)
	case len(r.entries) >= chaos.MaxActive:
		return fmt.Errorf("%w: %d faults are active, which is the limit; end some with sluice chaos heal", ErrConflict, chaos.MaxActive)
	}
	for _, e := range r.entries {
		if other := e.active.Fault; other.Kind == f.Kind && other.Actor == f.Actor && !f.Kind.TargetsNetwork() {
			return fmt.Errorf("%w: %s is still active; end it with sluice chaos heal %s", ErrConflict, e.active.Summary, e.active.ID)
		}
	}
	return nil
}

func (r *Registry) errStopping() error {
	return fmt.Errorf("%w: node %s is stopping", ErrConflict, r.node)
}

// List returns the active faults, oldest first.
func (r *Registry) List() []chaos.Active {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := make([]chaos.Active, len(r.entries))
	for i, e := range r.entries {
		list[i] = e.snapshot()
	}
	return list
}

// Heal ends the fault with this id, or all if id is "", and returns those it ended.
func (r *Registry) Heal(id string) []chaos.Active { return r.end(id, "healed") }

// Close heals all faults and refuses new ones.
func (r *Registry) Close() {
	r.closed.Store(true)
	r.end("", "node is stopping")
}

func (r *Registry) end(id, reason string) (ended []chaos.Active) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = slices.DeleteFunc(r.entries, func(e *entry) bool {
		if id != "" && e.active.ID != id {
			return false
		}
		e.timer.Stop()
		e.heal()
		r.log.Info("fault ended", "id", e.active.ID, "fault", e.active.Summary, "reason", reason)
		ended = append(ended, e.snapshot())
		return true
	})
	return ended
}

func (e *entry) snapshot() chaos.Active {
	a := e.active
	a.SecondsLeft = max(0, min(time.Until(e.ends).Round(time.Millisecond), time.Duration(a.Fault.For))).Seconds()
	return a
}

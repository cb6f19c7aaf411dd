// Package dlq lists, edits, redrives and purges the dead letters of one node for the admin API.
package dlq

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/admin"
)

// The kinds of errors that are the caller's.
var (
	ErrNotFound = errors.New("not found")
	ErrInvalid  = errors.New("invalid request")
)

type requestError struct {
	error
	kind error
}

func (e requestError) Unwrap() []error { return []error{e.error, e.kind} }

func notFound(format string, args ...any) error {
	return requestError{fmt.Errorf(format, args...), ErrNotFound}
}

func invalid(format string, args ...any) error {
	return requestError{fmt.Errorf(format, args...), ErrInvalid}
}

// Service is the dead letters of a node. It is safe for concurrent use.
type Service struct {
	// Schemas decodes bodies with a schema id. Set it before the first request.
	Schemas *schema.Decoder

	node   string
	store  *deadletter.Store
	agents func(name string) (*agent.Agent, bool)
	log    *slog.Logger

	closing context.Context
	close   context.CancelCauseFunc
	running sync.WaitGroup

	mu      sync.Mutex
	jobs    []*job // oldest first
	removed map[string]removals
}

// removals counts what jobs have taken out of a queue since the node started.
type removals struct{ redriven, purged int64 }

// New returns the service of the node called node. agents finds an agent that it runs.
func New(node string, store *deadletter.Store, agents func(name string) (*agent.Agent, bool), log *slog.Logger) *Service {
	s := &Service{node: node, store: store, agents: agents, log: log, removed: map[string]removals{}}
	store.RemoveLeftovers()
	s.closing, s.close = context.WithCancelCause(context.Background())
	return s
}

// Store is the node's queues, for its agents.
func (s *Service) Store() *deadletter.Store { return s.store }

// Close stops the running jobs, and returns when their queues are up to date.
func (s *Service) Close() {
	s.mu.Lock()
	s.close(errors.New("the node is stopping"))
	s.mu.Unlock()
	s.running.Wait()
}

// Queues describes the queues that have a file, in order of name.
func (s *Service) Queues() []admin.DeadLetterQueue {
	list := []admin.DeadLetterQueue{}
	for _, name := range s.store.Names() {
		stats, err := s.store.Queue(name).Stats()
		q := admin.DeadLetterQueue{
			Node: s.node, Name: name.String(), Agent: name.Agent, Component: name.Component, Category: "sink",
			Letters: stats.Letters, Bytes: stats.Bytes, MaxBytes: stats.MaxBytes, Full: stats.Full, Discards: stats.Discard,
			Modified: stats.Modified, Discarded: stats.Discarded,
		}
		if name.Source {
			q.Category = "source"
		}
		if err != nil {
			q.Error = err.Error()
		}
		s.addJobs(&q)
		list = append(list, q)
	}
	return list
}

func (s *Service) addJobs(q *admin.DeadLetterQueue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q.Redriven, q.Purged = s.removed[q.Name].redriven, s.removed[q.Name].purged
	for _, j := range s.jobs {
		if status := j.status(); status.Queue == q.Name && !status.DryRun {
			q.Job = &status
		}
	}
}

// Lookup returns the parts of a queue's name, if the node has that queue.
func (s *Service) Lookup(queue string) (deadletter.Name, bool) {
	name, _, err := s.find(queue)
	return name, err == nil
}

// find looks a name up among the files, so that no request can name another path.
func (s *Service) find(queue string) (deadletter.Name, *deadletter.Queue, error) {
	for _, name := range s.store.Names() {
		if name.String() == queue {
			return name, s.store.Queue(name), nil
		}
	}
	return deadletter.Name{}, nil, notFound("node %s has no dead-letter queue %.200q; sluice dlq list shows the queues", s.node, queue)
}

// rewrite begins to change a queue.
func rewrite(name deadletter.Name, q *deadletter.Queue) (*deadletter.Rewrite, error) {
	r, err := q.Rewrite()
	if errors.Is(err, deadletter.ErrBusy) {
		return nil, invalid("%s: %w; wait for it, or stop it with sluice dlq cancel %[1]s", name, err)
	}
	return r, err
}

// unmaskedIn returns a test for the letters of a queue that may hold what their source masks.
// A sink's letters have passed all interceptors.
func (s *Service) unmaskedIn(queue deadletter.Name) func(*deadletter.Letter) bool {
	if !queue.Source {
		return func(*deadletter.Letter) bool { return false }
	}
	if owner, runs := s.agents(queue.Agent); runs {
		if from, runs := owner.Components.Source(queue.Component); runs {
			return from.Unmasked()
		}
	}
	return func(l *deadletter.Letter) bool { return l.MayBeUnmasked() || l.Code == deadletter.CodeDamaged }
}

// disclosure decides what one request sees of a queue's letters.
type disclosure struct {
	unmasked   func(*deadletter.Letter) bool
	unredacted bool // the caller has asked for the unmasked ones
	shown      int  // how many of those it has got
}

func (s *Service) disclosure(queue deadletter.Name, unredacted bool) *disclosure {
	return &disclosure{unmasked: s.unmaskedIn(queue), unredacted: unredacted}
}

// withholds reports whether nothing of l's event may be shown.
func (d *disclosure) withholds(l *deadletter.Letter) bool {
	if !d.unmasked(l) {
		return false
	}
	if d.unredacted {
		d.shown++
	}
	return !d.unredacted
}

// logShown leaves a trace also on a node without an audit log.
func (s *Service) logShown(queue string, d *disclosure) {
	if d.shown > 0 {
		s.log.Info("unmasked dead letters were read", "queue", queue, "letters", d.shown)
	}
}

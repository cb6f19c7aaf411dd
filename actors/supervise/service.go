package supervise

import (
	"context"
	"fmt"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/task"
)

// Spawner is the parent of a service.
type Spawner interface {
	SpawnNamed(props *actor.Props, name string) (*actor.PID, error)
}

// Service puts a loop that blocks into the tree, where it is listed, killed, paused and restarted
// like any other actor. Each start and restart is a Run. A panic in one fails the actor, and the
// supervisor restarts it with backoff.
//
// Runs never overlap: one starts when all goroutines of the last have returned.
type Service struct {
	name string
	work func(*Run)

	mu      sync.Mutex
	cancel  context.CancelFunc // ends all runs; nil before Start
	current *Run
}

// NewService returns a service that calls work in each run. name is also its kind in the tree.
func NewService(name string, work func(*Run)) *Service { return &Service{name: name, work: work} }

// Start spawns the service's actor: at the top of the tree if parent is nil.
func (s *Service) Start(tree *Tree, parent Spawner) error {
	lifetime, cancel := context.WithCancel(context.Background())
	s.mu.Lock()
	s.cancel = cancel
	s.mu.Unlock()
	top := parent == nil
	if top {
		parent = tree.System().Root.Copy().WithGuardian(tree.Guardian())
	}
	props := tree.Props(s.name, Default, func() actor.Actor { return &runner{service: s, tree: tree, lifetime: lifetime} })
	pid, err := parent.SpawnNamed(props, s.name)
	if err != nil {
		return fmt.Errorf("start %s: %w", s.name, err)
	}
	if top {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.cancel = sync.OnceFunc(func() {
			cancel()
			tree.System().Root.Stop(pid)
			_ = tree.AwaitGone(context.Background(), pid.Id) // its Receive never blocks
		})
	}
	return nil
}

// Cancel ends the work for good. An actor at the top of the tree stops too, any other
// with its parent.
func (s *Service) Cancel() {
	s.mu.Lock()
	cancel := s.cancel
	s.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

// Stop is Cancel that waits for the goroutines.
func (s *Service) Stop() {
	s.Cancel()
	if last := s.Current(); last != nil {
		last.tasks.Wait()
	}
}

// Current is the latest run, which may have ended; nil before the first.
func (s *Service) Current() *Run {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// launch starts r after the previous run, unless the service was stopped.
func (s *Service) launch(r *Run) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Lifetime.Err() != nil {
		return
	}
	previous := s.current
	s.current = r
	r.Start(func() {
		if previous != nil {
			previous.tasks.Wait()
		}
		if r.Ctx.Err() == nil {
			s.work(r)
		}
	})
}

// Run is one incarnation of a service, from a start or restart to the next.
type Run struct {
	Ctx      context.Context // ends with the run
	Lifetime context.Context // ends only with Stop

	incarnation *Incarnation
	tree        *Tree
	path        string
	cancel      context.CancelFunc
	owner       task.Owner
	tasks       sync.WaitGroup
}

// Start runs fn in a goroutine of the run. Only the run's own goroutines may call it.
func (r *Run) Start(fn func()) {
	r.tasks.Go(task.Guard(func(err error) {
		r.cancel()
		r.owner(err)
	}, fn))
}

// Work returns work that counts for the node's health until the run ends.
func (r *Run) Work(what string) *Work { return r.incarnation.Work(what) }

// Proceed waits while the actor is paused, and reports whether the run goes on.
func (r *Run) Proceed() bool {
	if faults := r.tree.Faults(); faults != nil {
		_ = faults.AwaitResume(r.Ctx, r.path) // fails only with Ctx
	}
	return r.Ctx.Err() == nil
}

// runner is the actor of one run.
type runner struct {
	service  *Service
	tree     *Tree
	lifetime context.Context
	run      *Run
}

// Receive starts and ends the run.
func (a *runner) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *actor.Started:
		path := ctx.Self().Id
		a.run = &Run{Lifetime: a.lifetime, incarnation: IncarnationOf(ctx), tree: a.tree, path: path, owner: a.tree.Owner(path)}
		a.run.Ctx, a.run.cancel = context.WithCancel(a.lifetime)
		context.AfterFunc(a.run.incarnation.Context(), a.run.cancel)
		a.service.launch(a.run)
	case *actor.Restarting, *actor.Stopping:
		if a.run != nil {
			a.run.cancel()
		}
	}
}

package tiering

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// commandsMax bounds the commands that wait for their turn.
const commandsMax = 16

// commandQueue has the commands that a controller has accepted. It keeps an outcome for controllerWait.
type commandQueue struct {
	waiting chan *queuedCommand
	wake    chan struct{}

	mu   sync.Mutex
	byID map[string]*queuedCommand
}

type queuedCommand struct {
	command
	// The other fields are set before ended is closed.
	ended   chan struct{}
	endedAt time.Time
	result  outcome
}

func newCommandQueue() *commandQueue {
	return &commandQueue{waiting: make(chan *queuedCommand, commandsMax), wake: make(chan struct{}, 1), byID: map[string]*queuedCommand{}}
}

// add queues c, unless it is known.
func (q *commandQueue) add(c command) (*queuedCommand, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if known := q.byID[c.ID]; known != nil {
		return known, nil
	}
	if len(q.waiting) == commandsMax {
		return nil, errors.New("too many restores are waiting")
	}
	maps.DeleteFunc(q.byID, func(_ string, old *queuedCommand) bool {
		return old.result.Done && time.Since(old.endedAt) > controllerWait
	})
	added := &queuedCommand{command: c, ended: make(chan struct{})}
	q.byID[c.ID] = added
	q.waiting <- added
	task.Notify(q.wake)
	return added, nil
}

// end forgets a command that is not done, so that it runs again if it is repeated.
func (q *commandQueue) end(c *queuedCommand, result outcome) {
	q.mu.Lock()
	defer q.mu.Unlock()
	c.result, c.endedAt = result, time.Now()
	close(c.ended)
	if !result.Done {
		delete(q.byID, c.ID)
	}
}

// serveCommand answers poll.
func (s *Service) serveCommand(ctx context.Context, c command) (*outcome, error) {
	queued, err := s.commands.add(c)
	if err != nil {
		return nil, err
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(commandPoll):
		return &outcome{Progress: s.restores.progress()}, nil
	case <-queued.ended:
	}
	if !queued.result.Done {
		return nil, controller.ErrNotController
	}
	return &queued.result, nil
}

// drive runs the next command, or else what the cluster needs unasked. Nothing else runs a restore or a take-over.
func (s *Service) drive(ctx context.Context) {
	defer s.restores.step.Store(nil)
	select {
	case c := <-s.commands.waiting:
		result := outcome{Done: true, Failure: &commandError{Text: "the controller has failed; see its log"}} // after a panic
		defer func() { s.commands.end(c, result) }()
		result = s.execute(ctx, c.command)
	default:
		s.restores.pass(ctx)
	}
}

func (s *Service) execute(ctx context.Context, c command) (result outcome) {
	err := s.asController(ctx, func(ctx context.Context) (err error) {
		if c.TakeOver != nil {
			result.TakenOver, err = s.tryTakeOver(ctx, *c.TakeOver)
		} else if c.Restore != nil {
			result.Restored, err = s.restores.attempt(ctx, *c.Restore, false)
		}
		return err
	})
	result.Done = !errors.Is(err, controller.ErrNotController)
	if err != nil {
		result.Failure = &commandError{Text: err.Error(), Refused: errors.Is(err, ErrRefused) || errors.Is(err, encryption.ErrKey)}
	}
	return result
}

// asController runs work, and again if the metadata has changed under it. Once the node is no longer
// the controller, it cancels work and fails with controller.ErrNotController.
func (e *env) asController(ctx context.Context, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	var watch task.Group
	defer watch.Wait()
	defer cancel()
	watch.Start(func() {
		for backoff.Sleep(ctx, pollMin) {
			if !e.isController() {
				cancel()
			}
		}
	})
	err := controller.ErrObjectChanged
	for attempt := 0; e.confirmController(ctx) == nil; attempt++ {
		if !errors.Is(err, controller.ErrObjectChanged) {
			return err
		}
		if attempt > 0 && !backoff.Sleep(ctx, commandPoll) {
			break
		}
		if err = work(ctx); err == nil {
			return nil
		}
	}
	return controller.ErrNotController
}

// confirmController asks the quorum: a node that was paused or cut off does not know of its successor.
func (e *env) confirmController(ctx context.Context) error {
	if _, err := e.freshView(ctx); err != nil || ctx.Err() != nil || !e.isController() || e.draining.Load() {
		return controller.ErrNotController
	}
	return nil
}

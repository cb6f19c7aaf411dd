package restore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

const (
	// commandPoll is how long the controller waits for a command to end before it answers with the progress.
	commandPoll = time.Second
	// controllerWait is how long a command waits for a controller that answers.
	controllerWait = time.Minute
)

// Submit returns when a controller has run c.
func (d *Driver) Submit(ctx context.Context, c peer.Command) (result peer.Outcome, err error) {
	defer d.relayed.Store(nil)
	c.ID = rand.Text()
	for !result.Done {
		err := backoff.Retry(ctx, retry.For(controllerWait), func() (err error) {
			if result, err = d.poll(ctx, c); err != nil {
				result.Progress.Step = "waiting for the controller: " + err.Error()
			}
			d.relayed.Store(new(result.Progress))
			return err
		})
		if err != nil {
			return result, fmt.Errorf("no answer from the controller: %w; see sluice cluster health, and repeat the command", err)
		}
	}
	if result.Failure != nil {
		return result, result.Failure
	}
	return result, nil
}

func (d *Driver) poll(ctx context.Context, c peer.Command) (peer.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, commandPoll+3*peer.ReportTimeout)
	defer cancel()
	report, err := d.Peers.AskController(ctx, peer.Request{Command: &c})
	switch status, answered := errors.AsType[*peerhttp.StatusError](err); {
	case answered && status.Status == http.StatusBadRequest: // it cannot decode the command, which waiting does not cure
		text := fmt.Sprintf("the controller, node %d, refuses: %v", brokerid.Of(d.Cluster.View().Controller), err)
		return peer.Outcome{Done: true, Failure: &peer.CommandError{Text: text, Refused: true}}, nil
	case err != nil:
		return peer.Outcome{}, err
	case report.Outcome == nil:
		return peer.Outcome{}, errors.New("its answer has no outcome")
	}
	return *report.Outcome, nil
}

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
	peer.Command
	// The other fields are set before ended is closed.
	ended   chan struct{}
	endedAt time.Time
	result  peer.Outcome
}

func newCommandQueue() *commandQueue {
	return &commandQueue{waiting: make(chan *queuedCommand, commandsMax), wake: make(chan struct{}, 1), byID: map[string]*queuedCommand{}}
}

// add queues c, unless it is known.
func (q *commandQueue) add(c peer.Command) (*queuedCommand, error) {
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
	added := &queuedCommand{Command: c, ended: make(chan struct{})}
	q.byID[c.ID] = added
	q.waiting <- added
	task.Notify(q.wake)
	return added, nil
}

// end forgets a command that is not done, so that it runs again if it is repeated.
func (q *commandQueue) end(c *queuedCommand, result peer.Outcome) {
	q.mu.Lock()
	defer q.mu.Unlock()
	c.result, c.endedAt = result, time.Now()
	close(c.ended)
	if !result.Done {
		delete(q.byID, c.ID)
	}
}

// ServeCommand answers poll.
func (d *Driver) ServeCommand(ctx context.Context, c peer.Command) (*peer.Outcome, error) {
	queued, err := d.commands.add(c)
	if err != nil {
		return nil, err
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(commandPoll):
		return &peer.Outcome{Progress: d.progress.current()}, nil
	case <-queued.ended:
	}
	if !queued.result.Done {
		return nil, controller.ErrNotController
	}
	return &queued.result, nil
}

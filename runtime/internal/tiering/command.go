package tiering

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/brokerid"
)

const (
	// commandPoll is how long the controller waits for a command to end before it answers with the progress.
	commandPoll = time.Second
	// controllerWait is how long a command waits for a controller that answers.
	controllerWait = time.Minute
)

// command is a restore or a take-over for the controller. The node that the operator has asked
// repeats it until it is done. One controller runs an ID once, and the next may run it again.
type command struct {
	ID       string
	Restore  *TierRestore
	TakeOver *TierTakeOver
}

// outcome answers a command. It has only Progress until it is Done.
type outcome struct {
	Progress  restoreProgress
	Done      bool
	Restored  TierRestored
	TakenOver TierTakenOver
	Failure   *commandError
}

// restoreProgress is a step of a restore, with its count of partitions.
type restoreProgress struct {
	Step        string
	Done, Total int64
}

// commandError is an error on its way between nodes.
type commandError struct {
	Text    string
	Refused bool
}

func (e *commandError) Error() string        { return e.Text }
func (e *commandError) Is(target error) bool { return e.Refused && target == ErrRefused }

// Restore has the controller bring the cluster up to the newest that it and the store have, or restore
// chosen topics. If that is in progress or done, it reports the result. The restore outlasts ctx.
func (s *Service) Restore(ctx context.Context, q TierRestore) (TierRestored, error) {
	result, err := s.submit(ctx, command{Restore: &q})
	if err != nil {
		err = fmt.Errorf("restore from the tier: %w", err)
	}
	return result.Restored, err
}

// submit returns when a controller has run c.
func (s *Service) submit(ctx context.Context, c command) (result outcome, err error) {
	if s == nil {
		return result, s.running()
	}
	// A node is ready a moment before this service runs.
	if err := persist(ctx, leadersWait, s.running); err != nil {
		return result, err
	}
	defer s.restores.relayed.Store(nil)
	c.ID = rand.Text()
	for !result.Done {
		err := persist(ctx, controllerWait, func() (err error) {
			if result, err = s.poll(ctx, c); err != nil {
				result.Progress.Step = "waiting for the controller: " + err.Error()
			}
			s.restores.relayed.Store(new(result.Progress))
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

func (e *env) poll(ctx context.Context, c command) (outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, commandPoll+3*reportTimeout)
	defer cancel()
	report, err := e.askController(ctx, PeerRequest{Command: &c})
	switch {
	case err != nil && !fromEarlierRelease(err):
		return outcome{}, err
	case report.Outcome == nil:
		text := fmt.Sprintf("the controller, node %d, runs an earlier release; upgrade it, or name it with --server", brokerid.Of(e.view().Controller))
		return outcome{Done: true, Failure: &commandError{Text: text, Refused: true}}, nil
	}
	return *report.Outcome, nil
}

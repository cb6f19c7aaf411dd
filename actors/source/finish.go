package source

import (
	"context"
	"errors"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/internal/task"
)

// allowFinish gives run a finishing context. After Halt that lasts until the agent stops the
// actor. After a failure it ends with run, so that it does not delay the restart.
func (s *Spec) allowFinish(run context.Context, self *actor.PID) (context.Context, context.CancelFunc) {
	run, abort := finish.Allow(run)
	alive, release := s.Tree.While(finish.Context(run), self.Id)
	task.Go(s.Tree.Owner(self.Id), func() {
		defer release()
		defer abort()
		_ = task.Wait(alive, run.Done())
		if s.halted.Load() && errors.Is(context.Cause(run), runloop.ErrHalted) {
			<-alive.Done()
		}
	})
	return run, abort
}

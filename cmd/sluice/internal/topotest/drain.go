package topotest

import (
	"context"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/harness"
)

// drain waits until nothing more can arrive. An event counts as lost only when the nodes say
// that they hold none and all that the sinks have committed can be read. If that is not so
// within the test's timeout, stuck says why.
func (r *faultRun) drain(ctx context.Context) (stuck string, err error) {
	var failure error
	state, drained, err := r.watch(ctx, r.test.Timeout, func(s *harness.State) (drained bool) {
		if s.Empty() && s.Quiet >= settleShort {
			drained, failure = r.drained(ctx, s)
		}
		return drained || failure != nil
	})
	switch {
	case err != nil:
		return "", err
	case failure != nil || drained:
		return "", failure
	case !state.Empty():
		return state.Describe(), nil
	}
	if unseen, err := r.Unseen(ctx, state, false); unseen != "" || err != nil {
		return unseen, err
	}
	observed, err := r.observe(ctx, true)
	switch {
	case err != nil || r.history.Complete(observed):
		return "", err
	case state.Quiet < settleLong:
		return "events were still moving a moment ago", nil
	case r.history.Route.Rereads && !r.history.ReadToTheEnd(observed):
		return "the last events are still in the file or topic that the topology reads", nil
	}
	return "", nil
}

// drained decides for a topology that holds nothing.
func (r *faultRun) drained(ctx context.Context, s *harness.State) (bool, error) {
	observed, err := r.observe(ctx, true)
	if err != nil {
		return false, err
	}
	complete := r.history.Complete(observed)
	// What waits in a file or topic is in no counter, so there only the timeout can tell.
	if !complete && (r.history.Route.Rereads || s.Quiet < settleLong) {
		return false, nil
	}
	unseen, err := r.Unseen(ctx, s, !complete)
	return unseen == "", err
}

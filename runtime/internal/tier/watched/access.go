package watched

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/tierstore/stores"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// probeTimeout is below requestLimit, so that a silent store that nothing uses is only a warning.
const probeTimeout = 10 * time.Second

// AccessCheck tries each kind of request after a start, until all have worked once. It never fails
// or delays the start: an expired key must not take a node's local topics down at its next restart.
type AccessCheck struct {
	tier    *tierstore.Tier
	log     *slog.Logger
	work    *supervise.Work
	failure atomic.Pointer[accessError]
}

// NewAccessCheck returns a check that does nothing before Run.
func NewAccessCheck(tier *tierstore.Tier, log *slog.Logger, run *supervise.Run) *AccessCheck {
	return &AccessCheck{tier: tier, log: log, work: run.Work("checking access to the tier")}
}

// Run returns when all requests have worked. Before each attempt, probe names the file to try.
func (a *AccessCheck) Run(ctx context.Context, probe func() (name string, mayWrite bool)) {
	listed := false
	for attempt := 0; ; attempt++ {
		name, mayWrite := probe()
		if mayWrite || !listed {
			failure := probeAccess(ctx, a.tier, name, mayWrite)
			if ctx.Err() != nil {
				return
			}
			a.report(failure)
			if listed = failure == nil; listed && mayWrite {
				return
			}
		}
		if listed { // nothing has failed, and waiting makes no requests
			attempt = 0
		}
		if retry.Backoff.Wait(ctx, attempt) != nil {
			return
		}
	}
}

func (a *AccessCheck) report(failure *accessError) {
	switch was := a.failure.Swap(failure); {
	case failure == nil && was != nil:
		a.log.Info("the tier is accessible now")
	case failure == nil, was != nil && was.verb == failure.verb && was.refused() == failure.refused():
	case failure.refused():
		a.log.Error("the tier refuses this node; retrying", "err", failure)
	default:
		a.log.Warn("cannot use the tier; retrying", "err", failure)
	}
	if failure != nil && failure.refused() {
		a.work.Blocked(failure)
	} else {
		a.work.Done()
	}
}

// Describe adds the last failure to status.
func (a *AccessCheck) Describe(status *tierapi.TierStatus) {
	if failure := a.failure.Load(); failure != nil {
		status.Failing++
		tierapi.Warn(status, "%v", failure)
	}
}

const listVerb = "list"

// accessError says which kind of request has failed.
type accessError struct {
	verb  string
	cause error
}

func (e *accessError) refused() bool { return stores.Refused(e.cause) }

func (e *accessError) Error() string {
	return fmt.Sprintf("cannot %s files in the tier: %v. --tier must name a bucket or directory in which this node may list, read, write and delete (docs/kafka/tiered-storage.md#set-up-the-tier)", e.verb, e.cause)
}

// probeAccess lists the store and, with mayWrite, writes, reads and deletes a file.
func probeAccess(ctx context.Context, tier *tierstore.Tier, name string, mayWrite bool) (failure *accessError) {
	try := func(verb string, request func(context.Context) error) bool {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		err := request(ctx)
		if err != nil && ctx.Err() != nil {
			err = SilentError(probeTimeout)
		}
		if err != nil && failure == nil {
			failure = &accessError{verb, err}
		}
		return err == nil
	}
	var files []tierstore.File
	list := func(ctx context.Context) (err error) {
		files, err = tier.List(ctx, "")
		return err
	}
	if !try(listVerb, list) || !mayWrite {
		return failure
	}
	for _, leftover := range []string{name, name + stores.TempSuffix} { // HDFS does not overwrite
		exists := slices.ContainsFunc(files, func(f tierstore.File) bool { return f.Name == leftover })
		if exists && !try("delete", func(ctx context.Context) error { return tier.Delete(ctx, leftover) }) {
			return failure
		}
	}
	if try("write", func(ctx context.Context) error { return tier.PutDocument(ctx, name, nil, struct{}{}) }) {
		try("read", func(ctx context.Context) error { return tier.GetDocument(ctx, name, nil, new(struct{})) })
		try("delete", func(ctx context.Context) error { return tier.Delete(ctx, name) })
	}
	return failure
}

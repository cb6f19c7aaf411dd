package tiering

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/internal/tiered/stores"
)

// probeTimeout is below requestLimit, so that a silent store that nothing uses is only a warning.
const probeTimeout = 10 * time.Second

// accessCheck tries each kind of request after a start, until all have worked once. It never fails
// or delays the start: an expired key must not take a node's local topics down at its next restart.
type accessCheck struct {
	*env
	work    *supervise.Work
	failure atomic.Pointer[accessError]
}

func newAccessCheck(e *env, run *service.Run) *accessCheck {
	return &accessCheck{env: e, work: run.Work("checking access to the tier")}
}

func (a *accessCheck) run(ctx context.Context) {
	listed := false
	for attempt := 0; ; attempt++ {
		v := a.view()
		// An empty cluster may be about to rehearse a restore, which must not write to the store.
		mayWrite := a.genuine.Load() && !v.paused() && v.inUse()
		if mayWrite || !listed {
			// The name is the same at each start, so that at most one file stays behind.
			name := fmt.Sprintf("probe-%08x-%d", crc32.ChecksumIEEE([]byte(v.ClusterID)), a.Broker().Node())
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
		if retryBackoff.Wait(ctx, attempt) != nil {
			return
		}
	}
}

func (a *accessCheck) report(failure *accessError) {
	switch was := a.failure.Swap(failure); {
	case failure == nil && was != nil:
		a.Log.Info("the tier is accessible now")
	case failure == nil, was != nil && was.verb == failure.verb && was.refused() == failure.refused():
	case failure.refused():
		a.Log.Error("the tier refuses this node; retrying", "err", failure)
	default:
		a.Log.Warn("cannot use the tier; retrying", "err", failure)
	}
	if failure != nil && failure.refused() {
		a.work.Blocked(failure)
	} else {
		a.work.Done()
	}
}

func (a *accessCheck) describe(status *TierStatus) {
	if failure := a.failure.Load(); failure != nil {
		status.Failing++
		status.warn("%v", failure)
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
	return fmt.Sprintf("cannot %s files in the tier: %v. --tier must name a store in which this node may list, read, write and delete (docs/kafka/tiered-storage.md#the-store)", e.verb, e.cause)
}

// probeAccess lists the store and, with mayWrite, writes, reads and deletes a file.
func probeAccess(ctx context.Context, tier *tiered.Tier, name string, mayWrite bool) (failure *accessError) {
	try := func(verb string, request func(context.Context) error) bool {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		err := request(ctx)
		if err != nil && ctx.Err() != nil {
			err = silentError(probeTimeout)
		}
		if err != nil && failure == nil {
			failure = &accessError{verb, err}
		}
		return err == nil
	}
	var files []tiered.File
	list := func(ctx context.Context) (err error) {
		files, err = tier.List(ctx, "")
		return err
	}
	if !try(listVerb, list) || !mayWrite {
		return failure
	}
	for _, leftover := range []string{name, name + stores.TempSuffix} { // HDFS does not overwrite
		exists := slices.ContainsFunc(files, func(f tiered.File) bool { return f.Name == leftover })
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

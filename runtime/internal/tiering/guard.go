package tiering

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

const (
	// heartbeatMax is the most time between two heartbeats.
	heartbeatMax = 10 * time.Second
	// claimsBeats is after how many heartbeats the claims of other directories are read again.
	claimsBeats = 3
	// admitTimeout is how long a node's start waits for a silent store if its disk may be a clone,
	// and admitSilence how long otherwise. admitMax bounds the wait for a store that answers.
	admitTimeout, admitSilence, admitMax = 5 * time.Second, time.Second, time.Minute
)

// observation is what the store says to the cluster in one incarnation.
type observation struct {
	ownership.Store
	in     tiered.IncarnationID
	status catalog.Status
}

// guard applies the rule of package ownership to the cluster, and tells the store its claim.
type guard struct {
	*env
	disks *disks
	// point is the time of the last restore point that this node knows of, in ms; 0: none.
	point atomic.Int64
	// beatAt is when this node last began a heartbeat; nil: never.
	beatAt atomic.Pointer[time.Time]
	// undecided says that the last look has ended with errUndecided.
	undecided atomic.Bool

	mu      sync.Mutex // held for a whole look and what follows from it
	claims  catalog.ClaimCache
	watch   ownership.Watch
	stopped bool // the node has written its catalog.Stop
}

func newGuard(e *env) *guard { return &guard{env: e, disks: newDisks(e), claims: catalog.ClaimCache{}} }

func (e *env) heartbeatPeriod() time.Duration { return min(e.Interval, heartbeatMax) }

// Admit fences a cluster that is not the owner. The node calls it before it serves clients.
// waits gets the reason for a delay. If the store does not answer, only a restored or copied cluster waits for it.
func (s *Service) Admit(ctx context.Context, waits func(why *string)) error {
	if s == nil {
		return nil
	}
	v, d := s.view(), s.guard.disks
	d.startedIn, d.startedAt = v.lineage.Current().ID, time.Now()
	switch {
	case v.paused():
		return nil
	case v.state.current().ID == 0 && !d.copied:
		d.setGenuine()
		return nil
	case v.branched() && (v.state.Published || v.usesStore() && len(v.state.Replaces) > 0):
		return persist(ctx, time.Minute, func() error {
			return s.controller().SetFence(ctx, fence(lineage.Restoring, "the cluster is catching up with the tier after its %s; sluice restore --from-tier shows the result", v.lineage.Current().Cause))
		})
	}
	if s.awaitVerdict(ctx, waits) || !d.copied || !v.state.Published {
		return nil
	}
	// Its topologies would write to the lakes of an original that may be running.
	return persist(ctx, admitMax, func() error {
		mayDecide := d.mayDecide(ctx)
		switch {
		case s.genuine.Load() || s.view().paused():
			return nil
		case !mayDecide:
			return errors.New("this data directory is a copy, and neither the tier nor the controller says whether its original runs; check --tier on all nodes")
		}
		return s.controller().SetFence(ctx, fenceFor(ownership.Verdict{Action: ownership.CatchUp}, 0))
	})
}

// awaitVerdict reports false if the store does not answer in time. The keeper looks again, and reports errors.
func (s *Service) awaitVerdict(ctx context.Context, waits func(why *string)) bool {
	silence, limit := admitSilence, admitTimeout
	if !s.genuine.Load() {
		silence, limit = admitTimeout, admitMax
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer waits(nil)
	look := func(ctx context.Context) error { return s.guard.confirm(ctx, nil) }
	for n, answered := 0, time.Now(); ctx.Err() == nil; n++ {
		switch err := s.store.silence.await(ctx, silence, look); {
		case errors.Is(err, errUndecided):
			answered = time.Now()
		case s.genuine.Load(), errors.Is(err, errPaused), errors.Is(err, catalog.ErrOtherStore):
			return true
		case time.Since(answered) >= silence:
			return false
		}
		if n == 2 {
			s.Log.Info(watchingForOriginal)
			waits(new(watchingForOriginal))
		}
		backoff.Sleep(ctx, catalog.LookInterval)
	}
	return false
}

const watchingForOriginal = "watching the tier for up to 26 s, in case these disks are a clone of a running cluster"

var (
	errPaused    = errors.New("the cluster is fenced, or being restored")
	errUndecided = fmt.Errorf("%w, or %s", errPaused, watchingForOriginal)
)

// confirm fails unless the cluster is the owner, and fences it if another is.
// Otherwise it calls then, if that is not nil.
func (g *guard) confirm(ctx context.Context, then func(context.Context, observation) error) (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer func() { g.undecided.Store(errors.Is(err, errUndecided)) }()
	seen, v, verdict, err := g.evaluate(ctx)
	switch {
	case err != nil:
		g.watch = ownership.Watch{}
		return err
	case g.stopped || v.paused() || seen.in != v.state.current().ID:
		g.watch = ownership.Watch{}
		return errPaused
	case verdict.Action == ownership.Wait:
		return errUndecided
	case verdict.Action != ownership.Write:
		f := fenceFor(verdict, seen.in)
		g.Log.Error("fencing the cluster", "why", f.Why)
		g.watch = ownership.Watch{}
		return cmp.Or(g.controller().SetFence(ctx, f), errPaused)
	}
	g.disks.setGenuine()
	g.disks.ownedIn = v.lineage.Current().ID
	if slices.Contains(seen.status.Stopped, g.Broker().Node()) {
		err = g.catalogs.RetractStop(ctx, seen.in, g.Broker().Node(), seen.status)
	}
	if then == nil {
		g.point.CompareAndSwap(0, seen.status.Point)
	}
	if err != nil || then == nil {
		return err
	}
	return then(ctx, seen)
}

// evaluate looks at the store. A verdict against the cluster is about metadata that is newer than the look.
func (g *guard) evaluate(ctx context.Context) (seen observation, v *view, verdict ownership.Verdict, err error) {
	mayDecide := g.disks.mayDecide(ctx)
	v = g.view()
	if seen, err = g.look(ctx, v); err != nil {
		return seen, v, verdict, err
	}
	decide := func() ownership.Verdict {
		return ownership.Decide(ownership.Self{Claim: v.claim(), Disks: g.disks.kind(v), Sequence: v.progress.Sequence}, seen.Store)
	}
	if verdict = decide(); verdict.Action != ownership.Write && verdict.Action != ownership.Wait && mayDecide {
		mayDecide = g.disks.mayDecide(ctx) // the heartbeat may be that of a new controller
		v, err = g.freshView(ctx)
		verdict = decide()
	}
	if !mayDecide && slices.ContainsFunc(seen.Claims, v.claim().SameSite) {
		g.watch, verdict = ownership.Watch{}, ownership.Verdict{Action: ownership.Wait}
	}
	return seen, v, verdict, err
}

func (g *guard) look(ctx context.Context, v *view) (seen observation, err error) {
	own := v.claim()
	seen.in, seen.Writer = own.Dir, ownership.Gone
	if own.Dir == 0 && v.progress.Sequence > 0 { // it has left another store, and is newer than all that it has here
		return seen, nil
	}
	if seen.status, err = g.catalogs.Status(ctx, seen.in); err != nil {
		return seen, err
	}
	seen.Sequence = seen.status.Sequence
	seen.Claims, err = g.claims.Read(ctx, g.catalogs, own, seen.status, claimsBeats*g.heartbeatPeriod())
	switch {
	case err != nil:
	case v.state.Published && seen.status.At == 0 && own.Current(seen.Claims):
		// Others would delete their copies of records that this node has uploaded elsewhere.
		err = g.catalogs.Check(ctx, seen.in)
	case !g.genuine.Load():
		var beat ownership.Heartbeat
		beat, err = g.catalogs.LastHeartbeat(ctx, seen.in, v.nodes())
		seen.Writer = g.watch.Step(beat, time.Now())
	}
	return seen, err
}

// beatRecently reports that the last heartbeat is younger than their period.
func (g *guard) beatRecently() bool {
	at := g.beatAt.Load()
	return at != nil && time.Since(*at) < g.heartbeatPeriod()
}

// beat tells other copies of the cluster that this one runs, how far it is, and what it claims.
func (g *guard) beat(ctx context.Context, seen observation) error {
	v := g.view()
	g.beatAt.Store(new(time.Now()))
	err := g.catalogs.PutHeartbeat(ctx, seen.in, seen.status, catalog.Heartbeat{
		At: time.Now().UnixMilli(), Period: g.heartbeatPeriod().Milliseconds(), Sequence: v.progress.Sequence, Point: g.point.Load(),
	})
	if err != nil || v.paused() { // a restore has yet to bring the links, which make a standby
		return err
	}
	return g.putClaim(ctx, v.claim(), seen)
}

func (g *guard) putClaim(ctx context.Context, c ownership.Claim, seen observation) error {
	if c.Dir != seen.in || bytes.Equal(encode(c), encode(g.claims[c.Dir].Claim)) {
		return nil
	}
	if err := g.catalogs.PutOrigin(ctx, c); err != nil {
		return err
	}
	return g.catalogs.PutClaim(ctx, seen.status, c)
}

// reportPaused writes what other copies must know of a cluster that is paused: that it still
// runs during its restore or the rehearsal of a failover, or that another site has taken over.
func (g *guard) reportPaused(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	v := g.view()
	runs := v.order != nil && v.order.Whole && !v.order.Rehearse || v.Fence().By == linkapi.RehearsalKind && v.state.Published
	if g.stopped || !g.genuine.Load() || !runs && (!v.claim().Fence.Set() || !v.state.Published) {
		return nil
	}
	switch seen, err := g.look(ctx, v); {
	case err != nil || seen.Sequence > v.progress.Sequence:
		return err
	case runs:
		return g.beat(ctx, seen)
	case seen.status.At != 0:
		return g.putClaim(ctx, v.claim(), seen)
	}
	return nil
}

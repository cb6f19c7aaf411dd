// Package guard decides whether a node may change the store. It compares the cluster with the claims and
// heartbeats there, by the rule of package ownership, and fences a copy that is not the owner.
package guard

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/watched"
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

// Observation is what the store says to the cluster in one incarnation.
type Observation struct {
	ownership.Store
	in     tierstore.IncarnationID
	status catalog.Status
}

// Env is what a Guard needs of its node.
type Env struct {
	Cluster  *metadata.Cluster
	Peers    *peer.Client
	Catalogs catalog.Store
	Silence  *watched.Silence
	Disk     *persistence.Store
	Log      *slog.Logger
	// Dir, Mount and Interval are as in tier.Options.
	Dir, Mount string
	Interval   time.Duration
	Draining   func() bool
}

// Guard applies the rule of package ownership to the cluster, and tells the store its claim.
// A heartbeat follows a look at the store under the same lock, and none follows the node's stop.
type Guard struct {
	*Env
	disks *disks
	// writable is the incarnation that this node may change, and verified the one whose catalog it has seen. The Checker sets them.
	writable, verified atomic.Uint64
	// StoredCatalog is catalog.Stop.Stored.
	StoredCatalog atomic.Int64
	// Point is the time of the last restore point that this node knows of, in ms; 0: none.
	Point atomic.Int64
	// beatAt is when this node last began a heartbeat; nil: never.
	beatAt atomic.Pointer[time.Time]
	// undecided says that the last look has ended with errUndecided.
	undecided atomic.Bool

	mu      sync.Mutex // held for a whole look and what follows from it
	claims  catalog.ClaimCache
	watch   ownership.Watch
	stopped bool // the node has written its catalog.Stop
}

// New reads from the disk whether it may be a clone.
func New(e *Env) *Guard { return &Guard{Env: e, disks: newDisks(e), claims: catalog.ClaimCache{}} }

// Genuine reports that the cluster is no clone; see disks. Until then the node changes nothing in the store.
func (g *Guard) Genuine() bool { return g.disks.genuine.Load() }

// SetGenuine is for a cluster that the operator has made the owner.
func (g *Guard) SetGenuine() { g.disks.setGenuine() }

// Undecided reports that the last look could not tell whether the cluster is the owner.
func (g *Guard) Undecided() bool { return g.undecided.Load() }

// Writable reports that this node may change the current incarnation of v.
func (g *Guard) Writable(v *metadata.View) bool {
	return g.writable.Load() == uint64(v.State.Current().ID)
}

// Verified reports that it has seen the catalog of that incarnation.
func (g *Guard) Verified(v *metadata.View) bool {
	return g.verified.Load() == uint64(v.State.Current().ID)
}

// HeartbeatPeriod is the time between two heartbeats.
func (g *Guard) HeartbeatPeriod() time.Duration { return min(g.Interval, heartbeatMax) }

// Admit fences a cluster that is not the owner. The node calls it before it serves clients.
// waits gets the reason for a delay. If the store does not answer, only a restored or copied cluster waits for it.
func (g *Guard) Admit(ctx context.Context, waits func(why *string)) error {
	v, d := g.Cluster.View(), g.disks
	d.startedIn, d.startedAt = v.Lineage.Current().ID, time.Now()
	switch {
	case v.Paused():
		return nil
	case v.State.Current().ID == 0 && !d.copied:
		d.setGenuine()
		return nil
	case v.Branched() && (v.State.Published || v.UsesStore() && len(v.State.Replaces) > 0):
		return backoff.Retry(ctx, retry.For(time.Minute), func() error {
			return g.Cluster.Controller().SetFence(ctx, Fence(lineage.Restoring, "the cluster is catching up with the tier after its %s; sluice restore --from-tier shows the result", v.Lineage.Current().Cause))
		})
	}
	if g.awaitVerdict(ctx, waits) || !d.copied || !v.State.Published {
		return nil
	}
	// Its topologies would write to the lakes of an original that may be running.
	return backoff.Retry(ctx, retry.For(admitMax), func() error {
		mayDecide := d.mayDecide(ctx)
		switch {
		case g.Genuine() || g.Cluster.View().Paused():
			return nil
		case !mayDecide:
			return errors.New("this data directory is a copy, and neither the tier nor the controller says whether its original runs; check --tier on all nodes")
		}
		return g.Cluster.Controller().SetFence(ctx, fenceFor(ownership.Verdict{Action: ownership.CatchUp}, 0))
	})
}

// awaitVerdict reports false if the store does not answer in time. The keeper looks again, and reports errors.
func (g *Guard) awaitVerdict(ctx context.Context, waits func(why *string)) bool {
	silence, limit := admitSilence, admitTimeout
	if !g.Genuine() {
		silence, limit = admitTimeout, admitMax
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer waits(nil)
	look := func(ctx context.Context) error { return g.Confirm(ctx, nil) }
	for n, answered := 0, time.Now(); ctx.Err() == nil; n++ {
		switch err := g.Silence.Await(ctx, silence, look); {
		case errors.Is(err, errUndecided):
			answered = time.Now()
		case g.Genuine(), errors.Is(err, retry.ErrPaused), errors.Is(err, catalog.ErrOtherStore):
			return true
		case time.Since(answered) >= silence:
			return false
		}
		if n == 2 {
			g.Log.Info(WatchingForOriginal)
			waits(new(WatchingForOriginal))
		}
		backoff.Sleep(ctx, catalog.LookInterval)
	}
	return false
}

// WatchingForOriginal explains the wait of a Guard that is Undecided.
const WatchingForOriginal = "watching the tier for up to 26 s, in case these disks are a clone of a running cluster"

var errUndecided = fmt.Errorf("%w, or %s", retry.ErrPaused, WatchingForOriginal)

// Confirm fails unless the cluster is the owner, and fences it if another is.
// Otherwise it calls then, if that is not nil.
func (g *Guard) Confirm(ctx context.Context, then func(context.Context, Observation) error) (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer func() { g.undecided.Store(errors.Is(err, errUndecided)) }()
	seen, v, verdict, err := g.evaluate(ctx)
	switch {
	case err != nil:
		g.watch = ownership.Watch{}
		return err
	case g.stopped || v.Paused() || seen.in != v.State.Current().ID:
		g.watch = ownership.Watch{}
		return retry.ErrPaused
	case verdict.Action == ownership.Wait:
		return errUndecided
	case verdict.Action != ownership.Write:
		f := fenceFor(verdict, seen.in)
		g.Log.Error("fencing the cluster", "why", f.Why)
		g.watch = ownership.Watch{}
		return cmp.Or(g.Cluster.Controller().SetFence(ctx, f), retry.ErrPaused)
	}
	g.disks.setGenuine()
	g.disks.ownedIn = v.Lineage.Current().ID
	if slices.Contains(seen.status.Stopped, g.Cluster.Node()) {
		err = g.Catalogs.RetractStop(ctx, seen.in, g.Cluster.Node(), seen.status)
	}
	if then == nil {
		g.Point.CompareAndSwap(0, seen.status.Point)
	}
	if err != nil || then == nil {
		return err
	}
	return then(ctx, seen)
}

// evaluate looks at the store. A verdict against the cluster is about metadata that is newer than the look.
func (g *Guard) evaluate(ctx context.Context) (seen Observation, v *metadata.View, verdict ownership.Verdict, err error) {
	mayDecide := g.disks.mayDecide(ctx)
	v = g.Cluster.View()
	if seen, err = g.look(ctx, v); err != nil {
		return seen, v, verdict, err
	}
	decide := func() ownership.Verdict {
		return ownership.Decide(ownership.Self{Claim: v.Claim(), Disks: g.disks.kind(v), Sequence: v.Progress.Sequence}, seen.Store)
	}
	if verdict = decide(); verdict.Action != ownership.Write && verdict.Action != ownership.Wait && mayDecide {
		mayDecide = g.disks.mayDecide(ctx) // the heartbeat may be that of a new controller
		v, err = g.Cluster.FreshView(ctx)
		verdict = decide()
	}
	if !mayDecide && slices.ContainsFunc(seen.Claims, v.Claim().SameSite) {
		g.watch, verdict = ownership.Watch{}, ownership.Verdict{Action: ownership.Wait}
	}
	return seen, v, verdict, err
}

func (g *Guard) look(ctx context.Context, v *metadata.View) (seen Observation, err error) {
	own := v.Claim()
	seen.in, seen.Writer = own.Dir, ownership.Gone
	if own.Dir == 0 && v.Progress.Sequence > 0 { // it has left another store, and is newer than all that it has here
		return seen, nil
	}
	if seen.status, err = g.Catalogs.Status(ctx, seen.in); err != nil {
		return seen, err
	}
	seen.Sequence = seen.status.Sequence
	seen.Claims, err = g.claims.Read(ctx, g.Catalogs, own, seen.status, claimsBeats*g.HeartbeatPeriod())
	switch {
	case err != nil:
	case v.State.Published && seen.status.At == 0 && own.Current(seen.Claims):
		// Others would delete their copies of records that this node has uploaded elsewhere.
		err = g.Catalogs.Check(ctx, seen.in)
	case !g.Genuine():
		var beat ownership.Heartbeat
		beat, err = g.Catalogs.LastHeartbeat(ctx, seen.in, v.Nodes())
		seen.Writer = g.watch.Step(beat, time.Now())
	}
	return seen, err
}

// beatRecently reports that the last heartbeat is younger than their period.
func (g *Guard) beatRecently() bool {
	at := g.beatAt.Load()
	return at != nil && time.Since(*at) < g.HeartbeatPeriod()
}

// Beat tells other copies of the cluster that this one runs, how far it is, and what it claims.
func (g *Guard) Beat(ctx context.Context, seen Observation) error {
	v := g.Cluster.View()
	g.beatAt.Store(new(time.Now()))
	err := g.Catalogs.PutHeartbeat(ctx, seen.in, seen.status, catalog.Heartbeat{
		At: time.Now().UnixMilli(), Period: g.HeartbeatPeriod().Milliseconds(), Sequence: v.Progress.Sequence, Point: g.Point.Load(),
	})
	if err != nil || v.Paused() { // a restore has yet to bring the links, which make a standby
		return err
	}
	return g.putClaim(ctx, v.Claim(), seen)
}

func (g *Guard) putClaim(ctx context.Context, c ownership.Claim, seen Observation) error {
	if c.Dir != seen.in || bytes.Equal(metadata.Encode(c), metadata.Encode(g.claims[c.Dir].Claim)) {
		return nil
	}
	if err := g.Catalogs.PutOrigin(ctx, c); err != nil {
		return err
	}
	return g.Catalogs.PutClaim(ctx, seen.status, c)
}

// ReportPaused writes what other copies must know of a cluster that is paused: that it still
// runs during its restore or the rehearsal of a failover, or that another site has taken over.
func (g *Guard) ReportPaused(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	v := g.Cluster.View()
	runs := v.Order != nil && v.Order.Whole && !v.Order.Rehearse || v.Fence().By == linkapi.RehearsalKind && v.State.Published
	if g.stopped || !g.Genuine() || !runs && (!v.Claim().Fence.Set() || !v.State.Published) {
		return nil
	}
	switch seen, err := g.look(ctx, v); {
	case err != nil || seen.Sequence > v.Progress.Sequence:
		return err
	case runs:
		return g.Beat(ctx, seen)
	case seen.status.At != 0:
		return g.putClaim(ctx, v.Claim(), seen)
	}
	return nil
}

// Fork leaves an incarnation as it is, because it has records that the cluster has lost.
func (g *Guard) Fork(ctx context.Context, from tierstore.IncarnationID, lost string) error {
	if !g.Genuine() { // the new one would replace the original's
		return watched.ErrReadOnly
	}
	return g.Cluster.Alter(ctx, func(s *metadata.State) bool {
		if s.Current().ID == from {
			s.SetOwned(false)
			s.Begin(s.Current().Key != nil)
		}
		s.AddUnused(lost)
		return true
	})
}

// PutStop records the node's stop in an incarnation.
func (g *Guard) PutStop(ctx context.Context, in tierstore.IncarnationID, stop catalog.Stop) error {
	g.mu.Lock() // or a look would take it for that of an earlier run
	defer g.mu.Unlock()
	g.stopped = true
	g.stamp(&stop)
	return g.Catalogs.PutStop(ctx, in, g.Cluster.Node(), stop)
}

// stamp ties a stop to this run of the cluster. The node must write no heartbeat after it.
func (g *Guard) stamp(stop *catalog.Stop) {
	v := g.Cluster.View()
	stop.At, stop.Sequence, stop.Stored = time.Now().UTC(), v.Progress.Sequence, g.StoredCatalog.Load()
	stop.Runs = map[int32]uint64{}
	for _, b := range v.Brokers {
		stop.Runs[b.Node] = b.Incarnation
	}
	for _, t := range v.Topics() {
		if !t.Internal && t.Partitions[0].Created >= v.Progress.Epoch {
			stop.Unsaved = cmp.Or(stop.Unsaved, "a topic was created after the last catalog")
		}
	}
}

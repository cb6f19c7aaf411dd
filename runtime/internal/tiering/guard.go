package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

const (
	// fenceOwner is lineage.Fence.By.
	fenceOwner = "tier"
	// heartbeatMax is the most time between two heartbeats.
	heartbeatMax = 10 * time.Second
	// admitTimeout is how long a node's start waits for the store.
	admitTimeout = 5 * time.Second
	// admitSilence is how long it waits for one that answers nothing, unless its disk is known to be a copy.
	admitSilence = time.Second
)

func fence(kind lineage.FenceKind, format string, args ...any) lineage.Fence {
	return lineage.Fence{Kind: kind, By: fenceOwner, Why: fmt.Sprintf(format, args...)}
}

func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// observation is what the store says about one incarnation.
type observation struct {
	in     tiered.IncarnationID
	status catalog.Status
	// successor replaces it, unless its ID is 0.
	successor catalog.Cluster
}

// fence returns what a cluster with this state must be held by. The state must be newer than o.
func (o observation) fence(current tiered.IncarnationID, p progress) lineage.Fence {
	switch {
	case o.in != current: // the cluster has moved on by itself
	case o.successor.ID != 0:
		return fence(lineage.Superseded, "another copy of this cluster has replaced it: the tier has %s in %s. If that is gone, continue from it with sluice restore --from-tier",
			o.successor.Generation, o.successor.ID)
	case o.status.Sequence > p.Sequence:
		return fence(lineage.Restoring, "the disks are an old copy, and the cluster is catching up with the tier, which has its state of %s; sluice restore --from-tier shows the result",
			timestamp(time.UnixMilli(o.status.At)))
	}
	return lineage.Fence{}
}

// guard keeps an old copy of the cluster from acting, and from changing the store.
type guard struct {
	*env
	// point is the time of the last restore point that this node knows of, in ms; 0: none.
	point atomic.Int64
	// beatAt is when this node last began a heartbeat; nil: never.
	beatAt atomic.Pointer[time.Time]

	mu      sync.Mutex // held for a whole look and what follows from it
	origins map[tiered.IncarnationID]catalog.Origin
	stopped bool // the node has written its catalog.Stop
}

func newGuard(e *env) *guard {
	return &guard{env: e, origins: map[tiered.IncarnationID]catalog.Origin{}}
}

func (e *env) heartbeatPeriod() time.Duration { return min(e.Interval, heartbeatMax) }

// Admit fences a cluster that may be behind its tier. The node calls it before it serves clients.
// If the store does not answer, only a cluster that is known to be restored waits for it.
func (s *Service) Admit(ctx context.Context) error {
	if s == nil {
		return nil
	}
	switch v := s.view(); {
	case v.paused() || v.state.current().ID == 0:
		return nil
	case v.state.Published && v.branched():
		return persist(ctx, time.Minute, func() error {
			return s.controller().SetFence(ctx, fence(lineage.Restoring, "the cluster is catching up with the tier after its %s; sluice restore --from-tier shows the result", v.lineage.Current().Cause))
		})
	}
	silence := admitSilence
	if s.copied {
		silence = admitTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	_ = s.store.silence.await(ctx, silence, func(ctx context.Context) error { return s.guard.confirm(ctx, nil) }) // the keeper repeats it, and reports errors
	return nil
}

var errPaused = errors.New("the cluster is fenced, or being restored")

// confirm fails, and fences the cluster, unless that is the newest copy that the store knows.
// Otherwise it calls then, if that is not nil.
func (g *guard) confirm(ctx context.Context, then func(observation) error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	v := g.view()
	seen, err := g.look(ctx, v)
	if err == nil && seen.fence(v.state.current().ID, v.progress).Set() {
		v, err = g.freshView(ctx)
	}
	switch f := seen.fence(v.state.current().ID, v.progress); {
	case err != nil:
		return err
	case g.stopped || v.paused() || seen.in != v.state.current().ID:
		return errPaused
	case f.Set():
		g.Log.Error("fencing the cluster", "why", f.Why)
		return cmp.Or(g.controller().SetFence(ctx, f), errPaused)
	case slices.Contains(seen.status.Stopped, g.Broker().Node()):
		err = g.catalogs.RetractStop(ctx, seen.in, g.Broker().Node(), seen.status)
	}
	if then == nil {
		g.point.CompareAndSwap(0, seen.status.Point)
	}
	if err != nil || then == nil {
		return err
	}
	return then(seen)
}

func (g *guard) look(ctx context.Context, v *view) (seen observation, err error) {
	seen.in = v.state.current().ID
	all, err := g.catalogs.Incarnations(ctx)
	if err != nil {
		return seen, err
	}
	for _, id := range all {
		origin, known := g.origins[id]
		if !known && id != seen.in && !slices.Contains(v.state.Replaces, id) {
			if origin, known, err = g.catalogs.Origin(ctx, id); err != nil {
				return seen, err
			}
			if known {
				g.origins[id] = origin
			}
		}
		if slices.Contains(origin.Replaces, seen.in) && origin.Generation.Number >= seen.successor.Generation.Number {
			seen.successor = catalog.Cluster{ID: id, Origin: origin}
		}
	}
	seen.status, err = g.catalogs.Status(ctx, seen.in)
	if err == nil && v.state.Published && seen.successor.ID == 0 && seen.status.At == 0 {
		// Others would delete their copies of records that this node has uploaded elsewhere.
		err = g.catalogs.Check(ctx, seen.in)
	}
	return seen, err
}

// beatRecently reports that the last heartbeat is younger than their period.
func (g *guard) beatRecently() bool {
	at := g.beatAt.Load()
	return at != nil && time.Since(*at) < g.heartbeatPeriod()
}

// beat tells other copies of the cluster that this one runs, and how far it is.
func (g *guard) beat(ctx context.Context, seen observation) error {
	g.beatAt.Store(new(time.Now()))
	return g.catalogs.PutHeartbeat(ctx, seen.in, seen.status, catalog.Heartbeat{
		At: time.Now().UnixMilli(), Period: g.heartbeatPeriod().Milliseconds(), Sequence: g.view().progress.Sequence, Point: g.point.Load(),
	})
}

package partition

import (
	"context"
	"errors"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// maintenanceLimit is how long one step of compaction or retention may take.
const maintenanceLimit = time.Minute

// health is the work of one incarnation of a replica that counts for its node's health.
type health struct {
	commits, compaction, retention, eviction, replication *supervise.Work

	// These belong to checkCommits.
	committed record.Offset // at its last call
	pending   bool          // commits has begun
}

func newHealth(in *supervise.Incarnation) *health {
	h := &health{
		commits:     in.Work("committing records"),
		compaction:  in.Work("compacting"),
		retention:   in.Work("applying retention"),
		eviction:    in.Work("applying local retention"),
		replication: in.Work("copying to a new replica"),
	}
	for _, w := range []*supervise.Work{h.compaction, h.retention, h.eviction} {
		w.Limit, w.Background = maintenanceLimit, true
	}
	h.replication.Background = true // a rolling restart need not wait for it
	return h
}

// checkCommits samples the offsets, so that an append costs nothing, and touches the Work only
// at a change. A new leader has to commit before it serves.
func (r Ref) checkCommits() {
	h := r.p.health.Load()
	if h == nil {
		return
	}
	committed := r.HighWatermark()
	elected := r.p.leader.Load().node == r.p.Node
	waits := r.LogEnd() > committed || !r.p.leading.Load()
	pending := elected && waits && committed == h.committed
	switch {
	case pending && !h.pending:
		h.commits.Begin()
	case !pending && h.pending:
		h.commits.Done()
	}
	h.committed, h.pending = committed, pending
}

// unlessOvertaken drops the error of maintenance that a trim, a failed disk, other configs or a stop have overtaken.
func unlessOvertaken(err error) error {
	if errors.Is(err, persistence.ErrTrimmed) || errors.Is(err, persistence.ErrOffline) || errors.Is(err, errReconfigured) || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

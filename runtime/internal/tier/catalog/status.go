package catalog

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
)

// Heartbeat is what the controller of a running cluster writes. All of it is in the file's name,
// so a listing reads it. Times are in ms.
type Heartbeat struct {
	At     int64
	Period int64
	// Sequence is at least that of the catalog.
	Sequence int64
	// Point is the last time at which the catalog with Sequence was found to be a restore point.
	// An idle cluster does not write its catalog again to say so.
	Point int64
}

const heartbeatFormat = "alive-%013d-%d-%d-%d"

func statusDir(in tierstore.IncarnationID) string { return in.String() + "/status" }

// Status is what the nodes of an incarnation have last said of themselves.
type Status struct {
	Heartbeat // the newest; zero if there is none
	Stopped   []int32

	heartbeats, claims []string
	claimed            int64          // when the newest claim was written, in ms; 0: none
	stops              map[int32]Stop // see StatusWithStops
}

// PointOf returns the last time at which c was a restore point; zero if it never was.
func (s Status) PointOf(c Catalog) time.Time {
	if at := time.UnixMilli(s.Point); s.Sequence == c.Sequence && !c.Point.At.IsZero() && at.After(c.Point.At) {
		return at.UTC()
	}
	return c.Point.At
}

// Status takes one request.
func (s Store) Status(ctx context.Context, in tierstore.IncarnationID) (status Status, err error) {
	files, err := s.Tier.List(ctx, statusDir(in))
	for _, file := range files {
		name := statusDir(in) + "/" + file.Name
		var h Heartbeat
		var node int32
		var claimed int64
		if _, err := fmt.Sscanf(file.Name, heartbeatFormat, &h.At, &h.Period, &h.Sequence, &h.Point); err == nil {
			status.heartbeats = append(status.heartbeats, name)
			if cmp.Or(cmp.Compare(h.Sequence, status.Sequence), cmp.Compare(h.At, status.At)) > 0 {
				status.Heartbeat = h
			}
		} else if _, err := fmt.Sscanf(file.Name, stopFormat, &node); err == nil && name == stopName(in, node) {
			status.Stopped = append(status.Stopped, node)
		} else if _, err := fmt.Sscanf(file.Name, claimFormat, &claimed); err == nil {
			status.claims = append(status.claims, name)
			if name == claimName(in, claimed) {
				status.claimed = max(status.claimed, claimed)
			}
		}
	}
	return status, err
}

// PutHeartbeat replaces the heartbeats of seen by h.
func (s Store) PutHeartbeat(ctx context.Context, in tierstore.IncarnationID, seen Status, h Heartbeat) error {
	if h.At == seen.At { // no name is written twice
		h.At++
	}
	name := statusDir(in) + "/" + fmt.Sprintf(heartbeatFormat, h.At, h.Period, h.Sequence, h.Point)
	if err := s.Tier.PutDocument(ctx, name, nil, struct{}{}); err != nil {
		return err
	}
	return s.Tier.DeleteAll(ctx, seen.heartbeats)
}

// LookInterval is how often a heartbeat is watched.
const LookInterval = 500 * time.Millisecond

// LastHeartbeat reads the newest heartbeat of a cluster with these nodes.
func (s Store) LastHeartbeat(ctx context.Context, in tierstore.IncarnationID, nodes []int32) (ownership.Heartbeat, error) {
	status, err := s.StatusWithStops(ctx, in, nodes)
	if err != nil || status.At == 0 {
		return ownership.Heartbeat{}, err
	}
	return ownership.Heartbeat{At: time.UnixMilli(status.At), Period: time.Duration(status.Period) * time.Millisecond, Stopped: status.AllStopped(nodes)}, nil
}

// Liveness watches the cluster of an incarnation until it knows whether that runs.
func (s Store) Liveness(ctx context.Context, in tierstore.IncarnationID) (ownership.Liveness, error) {
	c, _ := s.Get(ctx, in) // without its nodes, a clean stop takes as long as a crash
	var watch ownership.Watch
	for {
		beat, err := s.LastHeartbeat(ctx, in, c.Nodes)
		if err != nil {
			return ownership.Undecided, err
		}
		if is := watch.Step(beat, time.Now()); is != ownership.Undecided {
			return is, nil
		}
		if !backoff.Sleep(ctx, LookInterval) {
			return ownership.Undecided, ctx.Err()
		}
	}
}

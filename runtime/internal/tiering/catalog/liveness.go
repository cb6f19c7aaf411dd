package catalog

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/internal/tiered"
)

// LookInterval is how often a heartbeat is watched.
const LookInterval = 500 * time.Millisecond

// LastHeartbeat reads the newest heartbeat of a cluster with these nodes.
func (s Store) LastHeartbeat(ctx context.Context, in tiered.IncarnationID, nodes []int32) (ownership.Heartbeat, error) {
	status, err := s.StatusWithStops(ctx, in, nodes)
	if err != nil || status.At == 0 {
		return ownership.Heartbeat{}, err
	}
	return ownership.Heartbeat{At: time.UnixMilli(status.At), Period: time.Duration(status.Period) * time.Millisecond, Stopped: status.AllStopped(nodes)}, nil
}

// Liveness watches the cluster of an incarnation until it knows whether that runs.
func (s Store) Liveness(ctx context.Context, in tiered.IncarnationID) (ownership.Liveness, error) {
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

package catalog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
)

// Stop is what a node writes when it has stopped cleanly. It deletes that when it starts, but a copy
// of the store may keep it: see Status.CleanStop.
type Stop struct {
	At time.Time `json:"at"`
	// Sequence is the last that the node knew to be given to a catalog. See also unsequenced.
	Sequence int64 `json:"sequence,omitempty"`
	// Stored is that of the last catalog that this process has completed.
	Stored int64 `json:"stored,omitempty"`
	// Runs has the controller.Broker.Incarnation of each node, as this one last knew it.
	Runs map[int32]uint64 `json:"runs,omitempty"`
	// Ends are where the records of its replicas end, by topic and partition.
	Ends map[controller.TopicID]map[int32]record.Offset `json:"ends"`
	// Unsaved says why it could not make a restore point although its cluster had a controller.
	Unsaved string `json:"unsaved,omitempty"`
	SavedStates
}

const stopFormat = "stopped-%d"

func stopName(in tierstore.IncarnationID, node int32) string {
	return statusDir(in) + "/" + fmt.Sprintf(stopFormat, node)
}

// PutStop stores a node's Stop. It says no more than the names of objects do, and is not encrypted.
func (s Store) PutStop(ctx context.Context, in tierstore.IncarnationID, node int32, stop Stop) error {
	return s.Tier.PutDocument(ctx, stopName(in, node), nil, stop)
}

// StatusWithStops also reads the stops of these nodes, if each has one. A damaged one counts as a crash.
func (s Store) StatusWithStops(ctx context.Context, in tierstore.IncarnationID, nodes []int32) (Status, error) {
	status, err := s.Status(ctx, in)
	if err != nil || slices.ContainsFunc(nodes, func(n int32) bool { return !slices.Contains(status.Stopped, n) }) {
		return status, err
	}
	status.stops = map[int32]Stop{}
	for _, node := range nodes {
		var stop Stop
		switch err := s.Tier.GetDocument(ctx, stopName(in, node), nil, &stop); {
		case err == nil:
			status.stops[node] = stop
		case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, tierstore.ErrDamaged):
			return status, err
		}
	}
	return status, nil
}

// RetractStop says that a node runs again. It first renews the heartbeat, since a deletion may fail, or not be copied.
func (s Store) RetractStop(ctx context.Context, in tierstore.IncarnationID, node int32, seen Status) error {
	renewed := seen.Heartbeat
	renewed.At = time.Now().UnixMilli()
	if err := s.PutHeartbeat(ctx, in, Status{}, renewed); err != nil {
		return err
	}
	return s.Tier.Delete(ctx, stopName(in, node))
}

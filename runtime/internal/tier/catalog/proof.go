package catalog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
)

// stopSlack is by how much a node's last heartbeat may be dated after its Stop. No node restarts that fast.
const stopSlack = 20 * time.Millisecond

// ErrOldCatalog says that a node has stored a later catalog than the one that was read.
var ErrOldCatalog = errors.New("the tier lacks the source's last catalog")

var errNotStopped = errors.New("the source was not stopped cleanly")

// LastStop returns the time of the last of stops.
func LastStop(stops []Stop) (last time.Time) {
	for _, stop := range stops {
		if stop.At.After(last) {
			last = stop.At
		}
	}
	return last
}

// AllStopped reports whether nodes is not empty, and all have stopped cleanly and given no sign of
// life since. s must come from Store.StatusWithStops.
func (s Status) AllStopped(nodes []int32) bool {
	_, err := s.currentStops(nodes)
	return err == nil
}

// currentStops fails unless the Stop of each node is that of its last run. Any file may be stale.
//
// A node runs again only under a controller. If that process has written one of the stops, it names
// the newer run. Any other has written a heartbeat with a sequence that no stop knows.
func (s Status) currentStops(nodes []int32) (stops []Stop, err error) {
	for _, node := range nodes {
		stop, found := s.stops[node]
		if !found {
			return nil, errNotStopped
		}
		if err := s.checkUnsequenced(node, stop); err != nil {
			return nil, err
		}
		for _, other := range s.stops {
			if !stop.unsequenced() && other.Runs[node] > stop.Runs[node] {
				return nil, fmt.Errorf("%w (node %d ran again after its last clean stop)", errNotStopped, brokerid.Of(node))
			}
		}
		stops = append(stops, stop)
	}
	switch {
	case len(stops) == 0:
		return nil, errNotStopped
	case s.beatsAfter(LastStop(stops)) || s.Sequence > s.lastSequence(): // the writer of the last heartbeat stops after it, by the same clock
		return nil, ErrRanAgain
	}
	return stops, nil
}

// beatsAfter reports whether the heartbeat was written after a stop.
func (s Status) beatsAfter(stop time.Time) bool {
	return time.UnixMilli(s.At).Add(-stopSlack).After(stop)
}

// ErrRanAgain says that something is newer than the stops.
var ErrRanAgain = fmt.Errorf("%w (it ran again after its last clean stop)", errNotStopped)

// lastSequence is the highest that a node knew when it stopped.
func (s Status) lastSequence() (last int64) {
	for _, stop := range s.stops {
		last = max(last, s.sequenceOf(stop))
	}
	return last
}

// CleanStop returns the stops of c's nodes if they prove that the cluster ended in the state of c.
// Otherwise it says why they do not. No file tells of a later run that never reached the store.
func (s Status) CleanStop(c Stored) ([]Stop, error) {
	var stored int64
	for _, stop := range s.stops {
		stored = max(stored, stop.Stored)
	}
	stops, err := s.currentStops(c.Nodes)
	switch {
	case c.Sequence < stored || !c.Damaged.IsZero():
		return nil, ErrOldCatalog
	case err != nil:
		return nil, err
	case c.Sequence > s.lastSequence():
		return nil, ErrRanAgain
	case c.Sequence < s.lastSequence() && !s.knowsLastCatalog(stored):
		return nil, errors.New("the tier may lack the source's last catalog")
	}
	return stops, nil
}

// knowsLastCatalog reports that no catalog after stored was completed. A stop may interrupt one.
func (s Status) knowsLastCatalog(stored int64) bool {
	for _, stop := range s.stops {
		if stop.unsequenced() {
			return false
		}
	}
	return stored > 0
}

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

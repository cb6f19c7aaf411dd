package catalog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Stop is what a node writes when it has stopped cleanly. It deletes that when it starts.
type Stop struct {
	At time.Time `json:"at"`
	// Ends are where the records of its replicas end, by topic and partition.
	Ends map[controller.TopicID]map[int32]record.Offset `json:"ends"`
	// Unsaved says why it could not make a restore point although its cluster had a controller.
	Unsaved string `json:"unsaved,omitempty"`
	// Hosts are the positions of edge hosts in its tiered partitions. MoreHosts says that it has left out the oldest.
	Hosts     map[controller.TopicID]map[int32][]partitionlog.HostPosition `json:"hosts,omitempty"`
	MoreHosts bool                                                         `json:"moreHosts,omitempty"`
}

const stopFormat = "stopped-%d"

func stopName(in tiered.IncarnationID, node int32) string {
	return statusDir(in) + "/" + fmt.Sprintf(stopFormat, node)
}

// AllStopped reports whether these nodes, which are some, have stopped cleanly.
func (s Status) AllStopped(nodes []int32) bool {
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n int32) bool { return !slices.Contains(s.Stopped, n) })
}

// PutStop stores a node's Stop. It says no more than the names of objects do, and is not encrypted.
func (s Store) PutStop(ctx context.Context, in tiered.IncarnationID, node int32, stop Stop) error {
	return s.Tier.PutDocument(ctx, stopName(in, node), nil, stop)
}

// GetStop reads a node's Stop.
func (s Store) GetStop(ctx context.Context, in tiered.IncarnationID, node int32) (stop Stop, err error) {
	err = s.Tier.GetDocument(ctx, stopName(in, node), nil, &stop)
	return stop, err
}

// DeleteStop says that a node runs again.
func (s Store) DeleteStop(ctx context.Context, in tiered.IncarnationID, node int32) error {
	return s.Tier.Delete(ctx, stopName(in, node))
}

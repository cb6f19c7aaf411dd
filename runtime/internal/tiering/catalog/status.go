package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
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

const (
	heartbeatFormat = "alive-%013d-%d-%d-%d"
	stopFormat      = "stopped-%d"
)

func statusDir(in tiered.IncarnationID) string { return in.String() + "/status" }

func stopName(in tiered.IncarnationID, node int32) string {
	return statusDir(in) + "/" + fmt.Sprintf(stopFormat, node)
}

// Status is what the nodes of an incarnation have last said of themselves.
type Status struct {
	Heartbeat // the newest; zero for a cluster of an earlier release
	Stopped   []int32

	heartbeats []string
}

// AllStopped reports whether these nodes, which are some, have stopped cleanly.
func (s Status) AllStopped(nodes []int32) bool {
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n int32) bool { return !slices.Contains(s.Stopped, n) })
}

// PointOf returns the last time at which c was a restore point; zero if it never was.
func (s Status) PointOf(c Catalog) time.Time {
	if at := time.UnixMilli(s.Point); s.Sequence == c.Sequence && !c.Point.At.IsZero() && at.After(c.Point.At) {
		return at.UTC()
	}
	return c.Point.At
}

// Status takes one request.
func (s Store) Status(ctx context.Context, in tiered.IncarnationID) (status Status, err error) {
	files, err := s.Tier.List(ctx, statusDir(in))
	for _, file := range files {
		name := statusDir(in) + "/" + file.Name
		var h Heartbeat
		var node int32
		if _, err := fmt.Sscanf(file.Name, heartbeatFormat, &h.At, &h.Period, &h.Sequence, &h.Point); err == nil {
			status.heartbeats = append(status.heartbeats, name)
			if cmp.Or(cmp.Compare(h.Sequence, status.Sequence), cmp.Compare(h.At, status.At)) > 0 {
				status.Heartbeat = h
			}
		} else if _, err := fmt.Sscanf(file.Name, stopFormat, &node); err == nil && name == stopName(in, node) {
			status.Stopped = append(status.Stopped, node)
		}
	}
	return status, err
}

// PutHeartbeat replaces the heartbeats of seen by h.
func (s Store) PutHeartbeat(ctx context.Context, in tiered.IncarnationID, seen Status, h Heartbeat) error {
	if h.At == seen.At { // no name is written twice
		h.At++
	}
	name := statusDir(in) + "/" + fmt.Sprintf(heartbeatFormat, h.At, h.Period, h.Sequence, h.Point)
	if err := s.Tier.PutDocument(ctx, name, nil, struct{}{}); err != nil {
		return err
	}
	return s.Tier.DeleteAll(ctx, seen.heartbeats)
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

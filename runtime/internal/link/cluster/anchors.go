package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

const (
	// anchorsTimeout is short, since clients wait for the cut-over.
	anchorsTimeout = 5 * time.Second
	anchorBytes    = 4 << 10
)

// Anchors returns the last committed record before each of ends. It leaves out those that it cannot
// read in time, which can only make the readers of a later copy repeat records.
func (c *Cluster) Anchors(ctx context.Context, ends Offsets) map[partition.ID]topiccopy.Anchor {
	ids := slices.DeleteFunc(slices.Collect(maps.Keys(ends)), func(id partition.ID) bool { return ends[id] == 0 })
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, anchorsTimeout)
	defer cancel()
	known, _, err := c.Topics(ctx)
	if err != nil {
		return nil
	}
	starts, _ := c.List(ctx, LogStart, ids) // without one, a search may run out of range
	var mu sync.Mutex
	side, anchors := Side{Cluster: c, Known: known}, map[partition.ID]topiccopy.Anchor{}
	_ = Concurrently(ids, func(id partition.ID) error {
		last, err := lastRecord(starts[id], ends[id], func(from, end int64) (*kgo.Record, error) {
			in := side.Read(id, from, end, ReadCommitted)
			in.Bytes = anchorBytes
			first := in.Next(ctx)
			return first, in.Err
		})
		if last != nil {
			mu.Lock()
			defer mu.Unlock()
			anchors[id] = topiccopy.AnchorOf(last)
		}
		return err
	})
	return anchors
}

// lastRecord returns the last record in [start, end), or nil. Markers, aborted records and an offset gap
// may follow it, so it steps back ever further, and then bisects.
func lastRecord(start, end int64, firstIn func(from, end int64) (*kgo.Record, error)) (last *kgo.Record, err error) {
	for width := int64(1); start < end; {
		from := start + (end-start)/2
		if last == nil {
			from, width = max(start, end-width), 2*width
		}
		found, err := firstIn(from, end)
		switch {
		case err != nil:
			return nil, err
		case found == nil:
			end = from
		default:
			last, start = found, found.Offset+1
		}
	}
	return last, nil
}

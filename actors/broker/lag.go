package broker

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// Lag is how far a group is behind in a partition.
type Lag struct {
	Group   string
	ID      partition.ID
	Records int64 // between what it has committed and the high watermark
	// Since is when the first of them was written, in ms since the epoch; 0: there
	// is none.
	Since int64
}

// lagReader finds out where partitions end, and how far groups are behind.
type lagReader struct {
	*catalog
	leaders      *leaders
	coordination *coordination
}

// Lags are those of the groups that this node coordinates, in all partitions of
// which they have an offset, ordered by group and partition. What
// cannot be found out now is left out. It blocks, and asks each node that leads one
// of the partitions once.
func (lr *lagReader) Lags(ctx context.Context) (lags []Lag) {
	var ids []partition.ID
	var from, done []int64
	for _, ref := range lr.coordination.Groups() {
		groups, _ := ref.Summaries(ctx)
		for _, g := range groups {
			for _, t := range g.Topics {
				for _, p := range t.Offsets {
					if p.Offset >= 0 {
						id := partition.ID{Topic: t.Topic, Index: p.Partition}
						lags = append(lags, Lag{Group: g.ID, ID: id})
						ids, from, done = append(ids, id), append(from, p.Offset), append(done, int64(p.Done))
					}
				}
			}
		}
	}
	at := lr.ends(ctx, ids, from)
	known := lags[:0]
	for i, l := range lags {
		if at.Offsets[i] < 0 {
			continue
		}
		if l.Records = max(0, at.Offsets[i]-from[i]-done[i]); l.Records > 0 {
			l.Since = max(0, at.Times[i])
		}
		known = append(known, l)
	}
	slices.SortFunc(known, func(a, b Lag) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.ID.Topic, b.ID.Topic), cmp.Compare(a.ID.Index, b.ID.Index))
	})
	return known
}

// Ends are the high watermarks of partitions, whichever nodes lead them; -1 where
// that cannot be found out now. It blocks.
func (lr *lagReader) Ends(ctx context.Context, ids []partition.ID) []record.Offset {
	return lr.ends(ctx, ids, nil).offsets()
}

// onlyIfFinal in Ends.From asks for an end only if the log cannot grow any more.
// Earlier releases take it for an offset beyond the end, like the lag sampler's MaxInt64.
const onlyIfFinal = math.MaxInt64 - 1

// finalEnds is Ends with -1 for each partition that may yet acknowledge a record.
func (lr *lagReader) finalEnds(ctx context.Context, ids []partition.ID) []record.Offset {
	return lr.ends(ctx, ids, slices.Repeat([]int64{onlyIfFinal}, len(ids))).offsets()
}

func (m EndsAt) offsets() []record.Offset {
	out := make([]record.Offset, len(m.Offsets))
	for i, o := range m.Offsets {
		out[i] = record.Offset(o)
	}
	return out
}

// ends asks the nodes that lead the partitions, each once. See Ends and EndsAt,
// the messages.
func (lr *lagReader) ends(ctx context.Context, ids []partition.ID, from []int64) EndsAt {
	out := EndsAt{make([]int64, len(ids)), make([]int64, len(ids))}
	places := map[int32][]int{}
	for i, id := range ids {
		out.Offsets[i], out.Times[i] = -1, -1
		if node, _, ok := lr.leaders.Leader(id); ok {
			places[node] = append(places[node], i)
		}
	}
	var queries []func()
	for node, places := range places {
		queries = append(queries, func() {
			var q Ends
			for _, i := range places {
				q.IDs = append(q.IDs, ids[i])
				if from != nil {
					q.From = append(q.From, from[i])
				}
			}
			var m EndsAt
			if node == lr.env.Settings.Node {
				m = lr.endsFor(ctx, q)
			} else {
				m, _ = askPeer[EndsAt](ctx, lr.nodeEnv, node, q)
			}
			if len(m.Offsets) != len(places) || len(m.Times) != len(places) {
				return
			}
			for k, i := range places {
				out.Offsets[i], out.Times[i] = m.Offsets[k], m.Times[k]
			}
		})
	}
	parallel(queries)
	return out
}

// endsFor may wait for the disk. What it has not found out when ctx ends is -1.
func (lr *lagReader) endsFor(ctx context.Context, m Ends) EndsAt {
	at := EndsAt{make([]int64, len(m.IDs)), make([]int64, len(m.IDs))}
	for i, id := range m.IDs {
		at.Offsets[i], at.Times[i] = -1, -1
		ref, err := lr.here(id, -1)
		if err != nil || ctx.Err() != nil {
			continue
		}
		if i < len(m.From) && m.From[i] == onlyIfFinal && (!ref.Config().Retired || ref.LogEnd() > ref.HighWatermark()) {
			continue
		}
		at.Offsets[i] = int64(ref.HighWatermark())
		if i < len(m.From) && m.From[i] < at.Offsets[i] {
			at.Times[i] = ref.TimeAt(record.Offset(m.From[i]))
		}
	}
	return at
}

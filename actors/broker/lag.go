package broker

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/persistence/record"
)

// Lag is how far a group is behind in a partition.
type Lag struct {
	Group   string
	ID      partition.ID
	Records int64 // between what it has committed and the high watermark, without offset gaps
	// Since is when the first of them was written, in ms since the epoch; 0: there
	// is none.
	Since int64
}

// LagReader finds out where partitions end, and how far groups are behind. It has no state.
type LagReader struct {
	env          *nodeEnv
	catalog      *Catalog
	leaders      *Leaders
	coordination *Coordination
}

// Lags are those of the groups that this node coordinates, in all partitions of
// which they have an offset, ordered by group and partition. What
// cannot be found out now is left out. It blocks.
func (lr *LagReader) Lags(ctx context.Context) (lags []Lag) {
	var ids []partition.ID
	var from, done []int64
	for _, ref := range lr.coordination.Groups() {
		groups, _ := fetchCommits(ctx, ref, lr.catalog.image())
		for _, g := range groups {
			for i, p := range g.positions {
				lags = append(lags, Lag{Group: g.name, ID: p.id})
				ids, from, done = append(ids, p.id), append(from, p.offset), append(done, int64(g.done[i]))
			}
		}
	}
	at := lr.ends(ctx, Ends{IDs: ids, From: from, GapsFrom: from})
	known := lags[:0]
	for i, l := range lags {
		if at.Offsets[i] < 0 {
			continue
		}
		if l.Records = at.Gaps[i].Lag(from[i], at.Offsets[i], done[i]); l.Records > 0 {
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
func (lr *LagReader) Ends(ctx context.Context, ids []partition.ID) []record.Offset {
	return numbers[record.Offset](lr.ends(ctx, Ends{IDs: ids}).Offsets)
}

// ShareLags returns the lag in each partition of a share group that starts at from[i], and is done
// with done[i] offsets after that; -1 where it is unknown. It blocks.
func (lr *LagReader) ShareLags(ctx context.Context, ids []partition.ID, from, done []int64) []int64 {
	at := lr.ends(ctx, Ends{IDs: ids, GapsFrom: from})
	lags := slices.Repeat([]int64{-1}, len(ids))
	for i, end := range at.Offsets {
		if end >= 0 && from[i] >= 0 {
			lags[i] = at.Gaps[i].Lag(from[i], end, done[i])
		}
	}
	return lags
}

// onlyIfFinal in Ends.From asks for an end only if the log cannot grow any more.
const onlyIfFinal = math.MaxInt64 - 1

// finalEnds is Ends with -1 for each partition that may yet acknowledge a record.
func (lr *LagReader) finalEnds(ctx context.Context, ids []partition.ID) []record.Offset {
	return numbers[record.Offset](lr.ends(ctx, Ends{IDs: ids, From: slices.Repeat([]int64{onlyIfFinal}, len(ids))}).Offsets)
}

const (
	// lagQueryMax bounds the positions in one message to a leader, whose answer has up to 1 KiB of gaps for each.
	lagQueryMax = 750
	// tierGapsTimeout is how long the leader waits for the offset gaps in the tier.
	tierGapsTimeout = 250 * time.Millisecond
)

// ends divides q among the nodes that lead the partitions. All lists of the answer are as long as q.IDs.
func (lr *LagReader) ends(ctx context.Context, q Ends) EndsAt {
	n := len(q.IDs)
	out := EndsAt{slices.Repeat([]int64{-1}, n), slices.Repeat([]int64{-1}, n), make([]offsetgap.List, n)}
	places := map[int32][]int{}
	for i, id := range q.IDs {
		if node, _, ok := lr.leaders.Leader(id); ok {
			places[node] = append(places[node], i)
		}
	}
	var queries task.Group
	for node, places := range places {
		queries.Start(func() {
			for some := range slices.Chunk(places, lagQueryMax) {
				if !out.fill(some, lr.endsOn(ctx, node, q.only(some))) {
					return
				}
			}
		})
	}
	queries.Wait()
	return out
}

func (m Ends) only(places []int) (part Ends) {
	for _, i := range places {
		part.IDs = append(part.IDs, m.IDs[i])
		if m.From != nil {
			part.From = append(part.From, m.From[i])
		}
		if m.GapsFrom != nil {
			part.GapsFrom = append(part.GapsFrom, m.GapsFrom[i])
		}
	}
	return part
}

// fill copies the answer to Ends.only into m, and reports whether there was one.
func (m EndsAt) fill(places []int, part EndsAt) bool {
	if len(part.Offsets) != len(places) || len(part.Times) != len(places) {
		return false
	}
	for k, i := range places {
		m.Offsets[i], m.Times[i] = part.Offsets[k], part.Times[k]
		if k < len(part.Gaps) {
			m.Gaps[i] = part.Gaps[k]
		}
	}
	return true
}

func (lr *LagReader) endsOn(ctx context.Context, node int32, q Ends) EndsAt {
	if node == lr.env.Settings.Node {
		return lr.endsFor(ctx, q)
	}
	m, _ := askPeer[EndsAt](ctx, lr.env, node, q)
	return m
}

// endsFor may wait for the disk. What it has not found out when ctx ends is -1.
func (lr *LagReader) endsFor(ctx context.Context, m Ends) EndsAt {
	at := EndsAt{make([]int64, len(m.IDs)), make([]int64, len(m.IDs)), make([]offsetgap.List, len(m.GapsFrom))}
	deadline := time.Now().Add(tierGapsTimeout)
	for i, id := range m.IDs {
		at.Offsets[i], at.Times[i] = -1, -1
		ref, err := lr.catalog.here(id, -1)
		if err != nil || ctx.Err() != nil {
			continue
		}
		if i < len(m.From) && m.From[i] == onlyIfFinal && (!ref.Config().Retired || ref.LogEnd() > ref.HighWatermark()) {
			continue
		}
		at.Offsets[i] = int64(ref.HighWatermark())
		var gaps offsetgap.List
		if i < len(m.GapsFrom) {
			gaps = ref.Gaps(record.Offset(m.GapsFrom[i]), deadline)
			at.Gaps[i] = gaps
		}
		if i < len(m.From) && m.From[i] < at.Offsets[i] {
			at.Times[i] = ref.TimeAt(record.Offset(gaps.Past(m.From[i])))
		}
	}
	return at
}

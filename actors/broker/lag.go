package broker

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group"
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

// Lags are those of the groups that this node coordinates, in all partitions of
// which they have committed something, ordered by group and partition. What
// cannot be found out now is left out. It blocks, and asks each node that leads one
// of the partitions once.
func (b *Broker) Lags(ctx context.Context) (lags []Lag) {
	var ids []partition.ID
	var from []int64
	for _, ref := range b.Groups() {
		for _, g := range committed(ctx, ref) {
			for _, t := range g.Topics {
				for _, p := range t.Partitions {
					if p.Offset >= 0 && p.ErrorCode == 0 {
						id := partition.ID{Topic: t.Topic, Index: p.Partition}
						lags = append(lags, Lag{Group: g.Group, ID: id})
						ids, from = append(ids, id), append(from, p.Offset)
					}
				}
			}
		}
	}
	at := b.ends(ctx, ids, from)
	known := lags[:0]
	for i, l := range lags {
		if at.Offsets[i] < 0 {
			continue
		}
		if l.Records = max(0, at.Offsets[i]-from[i]); l.Records > 0 {
			l.Since = max(0, at.Times[i])
		}
		known = append(known, l)
	}
	slices.SortFunc(known, func(a, b Lag) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.ID.Topic, b.ID.Topic), cmp.Compare(a.ID.Index, b.ID.Index))
	})
	return known
}

// committed is what the groups of a coordinator have committed.
func committed(ctx context.Context, ref group.Ref) []kmsg.OffsetFetchResponseGroup {
	list := kmsg.NewPtrListGroupsRequest()
	list.SetVersion(4)
	all, ok := asked[*kmsg.ListGroupsResponse](ctx, ref, list)
	if !ok || len(all.Groups) == 0 {
		return nil
	}
	q := kmsg.NewPtrOffsetFetchRequest()
	q.SetVersion(9)
	for _, g := range all.Groups {
		one := kmsg.NewOffsetFetchRequestGroup()
		one.Group, one.MemberEpoch = g.Group, -1
		q.Groups = append(q.Groups, one) // no topics: all of them
	}
	offsets, ok := asked[*kmsg.OffsetFetchResponse](ctx, ref, q)
	if !ok {
		return nil
	}
	return offsets.Groups
}

func asked[R kmsg.Response](ctx context.Context, ref group.Ref, body kmsg.Request) (R, bool) {
	done := make(chan kmsg.Response, 1)
	ref.Handle(group.Request{Client: group.Client{ID: "lag"}, Body: body, Done: func(r kmsg.Response) { done <- r }})
	return awaited[R](ctx, done)
}

// Ends are the high watermarks of partitions, whichever nodes lead them; -1 where
// that cannot be found out now. It blocks.
func (b *Broker) Ends(ctx context.Context, ids []partition.ID) []record.Offset {
	at := b.ends(ctx, ids, nil)
	out := make([]record.Offset, len(ids))
	for i, o := range at.Offsets {
		out[i] = record.Offset(o)
	}
	return out
}

// ends asks the nodes that lead the partitions, each once. See Ends and EndsAt,
// the messages.
func (b *Broker) ends(ctx context.Context, ids []partition.ID, from []int64) EndsAt {
	out := EndsAt{make([]int64, len(ids)), make([]int64, len(ids))}
	places := map[int32][]int{}
	for i, id := range ids {
		out.Offsets[i], out.Times[i] = -1, -1
		if node, _, ok := b.Leader(id); ok {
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
			if node == b.env.Settings.Node {
				m = b.endsFor(ctx, q)
			} else {
				m, _ = askPeer[EndsAt](ctx, b, node, q)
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
func (b *Broker) endsFor(ctx context.Context, m Ends) EndsAt {
	at := EndsAt{make([]int64, len(m.IDs)), make([]int64, len(m.IDs))}
	for i, id := range m.IDs {
		at.Offsets[i], at.Times[i] = -1, -1
		ref, err := b.here(id, -1)
		if err != nil || ctx.Err() != nil {
			continue
		}
		at.Offsets[i] = int64(ref.HighWatermark())
		if i < len(m.From) && m.From[i] < at.Offsets[i] {
			at.Times[i] = ref.TimeAt(record.Offset(m.From[i]))
		}
	}
	return at
}

package partition

import (
	"context"

	"github.com/sluicehq/sluice/persistence/record"
)

// nodeOffsets keeps the offsets of a partition apart from those that it has had, or will have, in other
// data directories of its node.
type nodeOffsets interface {
	// Unused raises own, the first offset that the log is certain not to have given out, above those of the
	// other directories. restored says that a restore has chosen own. It must not block.
	Unused(own record.Offset, restored bool) record.Offset
	// Reserve returns a limit of at least end, below which no other directory will continue. It may wait a few seconds.
	Reserve(ctx context.Context, end record.Offset) (limit record.Offset, err error)
}

// reservation keeps the only voter of a partition within the offsets that its node has reserved: no
// other replica sees them. Invariant: while waiting has batches, a call of Reserve is under way, and
// later batches queue behind them.
type reservation struct {
	limit   record.Offset
	waiting []*pending
}

// hold takes over the batches of list if they must wait, and would end at end. ask says that Reserve is to be called.
func (r *reservation) hold(list []*pending, end record.Offset) (held, ask bool) {
	first := len(r.waiting) == 0
	if first && end <= r.limit {
		return false, false
	}
	r.waiting = append(r.waiting, list...)
	clear(list)
	return true, first
}

// release takes the limit that Reserve has returned, and hands the batches back.
func (r *reservation) release(limit record.Offset) (list []*pending) {
	r.limit = max(r.limit, limit)
	list, r.waiting = r.waiting, nil
	return list
}

// awaitsOffsets reports whether it has put list aside.
func (a *Actor) awaitsOffsets(list []*pending) bool {
	if len(list) == 0 || a.Offsets == nil || a.Exchange == nil {
		return false
	}
	end := a.endToReserve(list)
	held, ask := a.reserved.hold(list, end)
	if ask {
		p := a.part
		p.inBackground(func() {
			limit, err := p.Offsets.Reserve(p.life, end)
			resume := func(a *Actor) { a.resume(limit, err) }
			Ref{p}.call(call{do: resume, fail: func(error) {}}) // whatever fails a call refuses the batches too
		})
	}
	return held
}

// endToReserve is the log end after list, or 0 if that needs no reservation. A mirror has its source's offsets.
func (a *Actor) endToReserve(list []*pending) record.Offset {
	if !a.core.view.Leading || len(a.status.Load().Voters) > 1 || a.mirrorMode() != NotMirror {
		return 0
	}
	end := a.core.view.Next
	for _, p := range list {
		end += record.Offset(record.Batch(p.Batch).LastOffsetDelta()) + 1
	}
	return end
}

// resume takes the result of Reserve, and has the next turn begin with the batches that waited.
func (a *Actor) resume(limit record.Offset, err error) {
	var again []*pending
	for _, p := range a.reserved.release(limit) {
		switch {
		case err != nil:
			a.refuse(p, err)
		case a.config.Load().Retired && (p.Origin == Client || p.Origin == Sink): // it may count as empty by now
			a.refuse(p, ErrRetired)
		default:
			again = append(again, p)
		}
	}
	a.wake(a.inbox.putBack(again))
}

// refuseHeld refuses the batches that wait for offsets.
func (a *Actor) refuseHeld(why error) { a.abandon(&work{appends: a.reserved.release(0)}, why) }

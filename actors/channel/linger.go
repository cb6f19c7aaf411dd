package channel

import (
	"context"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/ask"
)

// lingerShare is the part of a channel that may fill while a sink lingers: a tenth.
const lingerShare = 10

// lingerBytes of bodies in memory make a full batch. It is well below what a source may have unsettled.
const lingerBytes = 4 << 20

// TakeFull is Take, but brings nothing while a Linger for so many records would go on.
func (t *Taker) TakeFull(records int) (*Lease, error) { return t.take(records, takeFull) }

// Linger waits until so many records can be taken, for at most wait. It ends early
// when the channel begins to fill, so that it holds up no source.
func (t *Taker) Linger(ctx context.Context, records int, wait time.Duration) {
	if _, err := ask.Within[Ready](ctx, t.asker, wait, t.ref.pid, Linger{t.holder, records}); err != nil {
		t.asker.GiveUp(nil)
	}
}

func (a *Actor) linger(ctx actor.Context, m Linger) {
	a.takers = slices.DeleteFunc(a.takers, func(t taker) bool { return t.holder == m.Holder })
	a.takers = append(a.takers, taker{m.Holder, ctx.Sender(), m.Records})
	a.wake(ctx)
}

// enoughFor says that a sink should wait no longer for so many records.
func (a *Actor) enoughFor(records int) bool {
	return a.queue.Ready() >= min(records, a.Capacity/lingerShare) || len(a.waiting) > 0 ||
		a.queue.RolledBack() || a.memory-a.outBytes >= lingerBytes ||
		a.ByteCapacity > 0 && a.bytes >= a.ByteCapacity/lingerShare
}

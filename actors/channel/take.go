package channel

import (
	"bytes"
	"context"
	"slices"
	"sort"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/persistence/channelstate"
)

// largeBatch is the size from which a batch is the last of a take. A sink's batch size counts
// records, and a hundred of the longest lines would not fit into memory.
const largeBatch = 8 << 20

const (
	// marksOutBytes bounds the checkpoints of the batches that sinks have taken from a
	// memory channel and not settled. They may all have to go into one write, together
	// with the state of the sinks, and the store takes 1 MiB.
	marksOutBytes = 128 << 10
	markOverhead  = 128 // what the store counts for each change
	// marksRepeat is how far back a mark looks for one of the same stream.
	marksRepeat = 8
)

// addMark appends a mark with the running sum of what the marks add to a write. Only
// the last checkpoint of a stream is written, so a repeated one adds nothing.
func (a *Actor) addMark(batch channelstate.Range, m Mark) {
	marks := a.marks.Items()
	size := int64(len(m.Key.Key) + len(m.Key.Value) + markOverhead)
	for _, before := range marks[max(0, len(marks)-marksRepeat):] {
		if bytes.Equal(before.mark.Key.Key, m.Key.Key) {
			size = 0
		}
	}
	if len(marks) > 0 {
		size += marks[len(marks)-1].sum
	}
	a.marks.Add(markAt{batch, m, size})
}

// takeMax is how many of the wanted records a sink may take within marksOutBytes.
func (a *Actor) takeMax(want int) int {
	marks := a.marks.Items()
	if len(marks) == 0 || a.queue.RolledBack() || marks[len(marks)-1].sum-marks[0].sum <= marksOutBytes {
		return want
	}
	over := sort.Search(len(marks), func(i int) bool { return marks[i].sum-marks[0].sum > marksOutBytes })
	return min(want, int(marks[over].batch.From-a.queue.Taken()))
}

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

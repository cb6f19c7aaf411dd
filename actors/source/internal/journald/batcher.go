package journald

import (
	"context"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/persistence/record"
)

// linger is how long an entry waits for others, which share its fsync.
const linger = 100 * time.Millisecond

// slabBytes is the room with which a batch starts.
const slabBytes = 32 << 10

// batcher makes events of entries, and emits them with the position that they reach.
type batcher struct {
	out     api.Out
	size    int
	at      position
	backlog *backlog

	// slab is nil if at has been emitted. It has no events if the filter accepted no entry.
	slab *record.Slab
	due  time.Time // when slab is to be emitted; zero without one
}

// add moves past e, and makes an event of it if accepted. The only error is ctx's.
func (b *batcher) add(ctx context.Context, e *entry, accepted bool, boot id) error {
	// The entries of these marks are gone, but a batch must still not cross a mark.
	for len(b.at.ahead) > 0 && e.cursor.after(b.at.ahead[0].cursor, boot) {
		if err := b.flushAtMark(ctx); err != nil {
			return err
		}
	}
	b.open()
	b.at.advance(e.cursor)
	if accepted {
		appendEvent(b.slab, e)
	}
	b.backlog.read(e, b.due.Add(-linger), b.bytes()) // close enough to now, and cheaper
	switch {
	case len(b.at.ahead) > 0 && e.cursor.same(b.at.ahead[0].cursor):
		return b.flushAtMark(ctx)
	case b.slab.Len() >= b.size || b.bytes() >= batching.BlockMax:
		return b.flush(ctx)
	}
	return nil
}

// skipTo saves c as the place where the source starts.
func (b *batcher) skipTo(ctx context.Context, c cursor) error {
	b.open()
	b.at.Start = c
	b.at.advance(c)
	return b.flush(ctx)
}

// bytes is the size of the events that are waiting.
func (b *batcher) bytes() int {
	if b.slab == nil {
		return 0
	}
	return len(b.slab.Buffer())
}

func (b *batcher) open() {
	if b.slab == nil {
		now := time.Now()
		b.slab = record.NewSlab(slabBytes)
		b.slab.SetTime(now.UnixMilli())
		b.due = now.Add(linger)
	}
}

func (b *batcher) flushAtMark(ctx context.Context) error {
	b.open()
	b.at.reachMark()
	return b.flush(ctx)
}

// flush emits what is waiting. The only error is ctx's.
func (b *batcher) flush(ctx context.Context) error {
	if b.slab == nil {
		return nil
	}
	slab := b.slab
	b.slab, b.due = nil, time.Time{}
	wasReading := b.backlog.stop()
	defer b.backlog.emitted(wasReading)
	return b.out.Emit(ctx, slab, b.at.checkpoint())
}

// discard drops what is waiting; the next run reads it again.
func (b *batcher) discard() {
	if b.slab != nil {
		b.slab.Release()
		b.slab = nil
	}
}

// appendEvent adds e to slab. The values of a repeated field are joined by newlines.
func appendEvent(slab *record.Slab, e *entry) {
	i := slab.Len()
	slab.Mark(appendJoined(slab, e, fieldMessage))
	for _, v := range e.values {
		if !v.header {
			continue
		}
		if _, done := slab.Header(i, v.name); !done {
			start, end := appendJoined(slab, e, v.name)
			slab.MarkHeader(i, v.name, start, end)
		}
	}
	var digits [20]byte
	slab.SetHeader(i, "timestamp", strconv.AppendUint(digits[:0], e.cursor.realtime/1000, 10))
	if e.truncated {
		slab.SetHeader(i, "truncated", []byte("true"))
	}
}

// appendJoined copies the values of a field into slab's buffer, and returns where they are.
func appendJoined(slab *record.Slab, e *entry, name string) (start, end int) {
	start = len(slab.Buffer())
	separator := ""
	for _, v := range e.values {
		if v.name != name {
			continue
		}
		content := e.bytes(v)
		room := slab.Tail(len(separator) + len(content))
		n := copy(room, separator)
		slab.Advance(n + copy(room[n:], content))
		separator = "\n"
	}
	return start, len(slab.Buffer())
}

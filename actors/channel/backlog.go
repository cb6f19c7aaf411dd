package channel

import (
	"sync"

	"github.com/sluicehq/sluice/internal/topic/offsetgap"
)

// backlog is what the topic of a log channel has for this node to read: that is
// held as well as what was read. Instances of an agent share the topic, and each
// holds what is in its partitions.
type backlog struct {
	mu    sync.Mutex
	parts map[int32]span
	gaps  map[int32]offsetgap.List // offsets that were found to have no events
	// shared: the group has said which partitions are this node's. Before, all are.
	shared bool
}

// span is what was not read of a partition: from next to before end.
type span struct{ next, end int64 }

// unknown is where to read on in a partition that nobody has looked at.
const unknown = -1

func (b *backlog) events() (n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for p, s := range b.parts {
		if s.next != unknown {
			n += b.gaps[p].Count(s.next, s.end)
		}
	}
	return n
}

// open takes up all that is in the topic.
func (b *backlog) open(all map[int32]span) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.parts = all
}

// note takes up what is known of a partition, if it is this node's: where to read
// on, unless that is unknown, and its end, unless a later one is known.
func (b *backlog) note(partition int32, s span) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before, mine := b.parts[partition]
	switch {
	case !mine && b.shared:
		return
	case !mine, before.next == unknown:
		before.next = s.end - 1 // only the last record is known to be unread
	}
	if s.next == unknown {
		s.next = before.next
	}
	b.parts[partition] = span{s.next, max(s.next, s.end, before.end)}
}

// noteGap takes up offsets that a repair or a restore has skipped.
func (b *backlog) noteGap(partition int32, gaps ...offsetgap.Gap) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.gaps == nil {
		b.gaps = map[int32]offsetgap.List{}
	}
	b.gaps[partition] = b.gaps[partition].With(gaps...)
}

// rewind is for a partition that was truncated or recreated, and is read again from next.
func (b *backlog) rewind(partition int32, next int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s, mine := b.parts[partition]; mine && next < s.next {
		b.parts[partition] = span{next, next}
		delete(b.gaps, partition)
	}
}

// gain takes up partitions that the group gives to this node. Those that it gives
// first are all that are the node's.
func (b *backlog) gain(partitions []int32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.parts
	if !b.shared {
		b.parts, b.shared = map[int32]span{}, true
	}
	for _, p := range partitions {
		s, known := before[p]
		if !known {
			s.next = unknown
		}
		b.parts[p] = s
	}
}

// lose leaves partitions to other nodes.
func (b *backlog) lose(partitions []int32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range partitions {
		delete(b.parts, p)
	}
}

// doubt says that the group will give all partitions anew.
func (b *backlog) doubt() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.shared = false
}

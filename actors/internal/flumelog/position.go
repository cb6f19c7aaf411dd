package flumelog

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
)

// position is how far one log has been read: the events in slots below next, except the
// unread ones. The queue is in commit order, so the events of concurrent transactions are
// not read in the order of their offsets.
//
// It stays valid when Flume runs again, since Flume only appends, and to a new log.
type position struct {
	log    *logFile
	name   string
	next   int
	unread slotSet
	low    int // no unread slot is below it
	moved  bool
}

const positionVersion = 1

// Resume removes the events that an earlier import has read, and returns their number.
// stored returns what Positions gave for a name, or nil. Call it before Ack.
func (b *Backlog) Resume(stored func(name string) ([]byte, error)) (int, error) {
	for id, at := range b.positions {
		// Numbers start again in emptied directories. A log's first record has ids that
		// come from the clock. Its operation byte is left out: the integrity tool changes it.
		first, err := b.use(id).read(1, prefixBytes+recordHeaderBytes-1)
		if err != nil {
			return 0, err
		}
		sum := sha256.Sum256(first)
		at.name = fmt.Sprintf("%d.%x", id, sum[:8])
		value, err := stored(at.name)
		if err != nil {
			return 0, err
		}
		if value != nil && !at.restore(value) {
			return 0, fmt.Errorf("the stored position in %s is malformed, or of a newer version", at.log.path)
		}
	}
	before := len(b.queue)
	b.queue = slices.DeleteFunc(b.queue, func(p pointer) bool { return !b.positions[p.log()].unread.has(p.slot()) })
	return before - len(b.queue), nil
}

// Ack marks e as read in the next Positions.
func (b *Backlog) Ack(e *Event) {
	at := b.positions[e.at.log()]
	at.unread.remove(e.at.slot())
	if at.next = max(at.next, e.at.slot()+1); !at.moved {
		at.moved, b.moved = true, append(b.moved, at)
	}
}

// Positions returns by name what has changed since the last call. Store it atomically with
// the events.
func (b *Backlog) Positions() map[string][]byte {
	values := map[string][]byte{}
	for _, at := range b.moved {
		values[at.name], at.moved = at.encode(), false
	}
	b.moved = b.moved[:0]
	return values
}

// encode writes a version, then uvarints: next, and each unread slot below it as the
// distance from the one before.
func (at *position) encode() []byte {
	value := binary.AppendUvarint([]byte{positionVersion}, uint64(at.next))
	unread, last := at.unread.between(at.low, at.next), 0
	for _, slot := range unread {
		value, last = binary.AppendUvarint(value, uint64(slot-last)), slot
	}
	if at.low = at.next; len(unread) > 0 {
		at.low = unread[0]
	}
	return value
}

func (at *position) restore(value []byte) bool {
	if len(value) < 2 || value[0] != positionVersion {
		return false
	}
	const slotsMax = logMax / slotBytes
	next, n := binary.Uvarint(value[1:])
	if n <= 0 || next > slotsMax {
		return false
	}
	// Only the words below next change, so that a large log needs no list of its slots.
	at.next = int(next)
	clear(at.unread[:min(at.next/64, len(at.unread))])
	if at.next/64 < len(at.unread) {
		at.unread[at.next/64] &^= 1<<(at.next%64) - 1
	}
	slot := uint64(0)
	for value = value[1+n:]; len(value) > 0; value = value[n:] {
		var distance uint64
		if distance, n = binary.Uvarint(value); n <= 0 || distance >= next-slot {
			return false
		}
		slot += distance
		at.unread.add(int(slot))
	}
	return true
}

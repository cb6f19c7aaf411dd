package packer

import (
	"errors"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/batchio"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/packing"
	"github.com/sluicehq/sluice/persistence/record"
)

// Log is what the packer keeps of one log. The invariants:
//
//   - Its pack segments are written, and its index values replaced, under the editor's lock.
//   - It has no batch in a shared segment that is newer than shared.
type Log struct {
	packer *Packer
	index  *index.Log

	weight atomic.Int64  // about what waits for packing
	shared atomic.Uint32 // the newest shared segment that the log may refer to
	// settled is where the log ended when it was scheduled. A channel is packed no further.
	settled atomic.Int64
	// unshared keeps the log from sharing until it is packed. After a failure it would else pin every
	// shared segment. In a conversion its newest batches would be packed first, and keep retention
	// from freeing the files after theirs.
	unshared atomic.Bool
	// damaged are the batches that packing leaves where they are, under the editor's lock.
	damaged []layout.Span
}

// Add returns the packer's part of a log.
func (p *Packer) Add(l *index.Log) *Log { return &Log{packer: p, index: l} }

// MayShare reports whether new batches may go to a shared segment.
func (l *Log) MayShare() bool { return !l.unshared.Load() }

// SharedIn is told of each shared segment that gets a batch of the log.
func (l *Log) SharedIn(segment uint32) { l.shared.Store(segment) }

// Committed is told of the entries that Badger has taken.
func (l *Log) Committed(entries ...layout.Entry) {
	weight := int64(0)
	for _, e := range entries {
		if logindex.Own(e.At.Segment) {
			weight += packing.Weight(1, 0)
		} else {
			weight += packing.Weight(1, int64(e.Bytes))
		}
	}
	l.packer.grew(l, weight)
}

// Resume schedules a log that has been offline.
func (l *Log) Resume() { l.packer.enqueue(l, packRetry) }

// Pack packs all that Badger has of the log, due or not.
func (l *Log) Pack() error {
	_, err := l.packer.pack(newPackJob(l), -1)
	return err
}

// Evacuate moves the live batches out of one of the log's own segments. It needs the editor's lock.
func (l *Log) Evacuate(segment uint32) error {
	j := newPackJob(l)
	j.everywhere, j.evict = true, func(id uint32) bool { return id == segment }
	for j.to = l.index.Next(); ; {
		if more, err := j.step(false); err != nil || !more {
			return err
		}
	}
}

// packedTo returns the offset below which the index outside a generation is dead, and that where
// the head begins.
func (l *Log) packedTo() (live, cursor record.Offset, err error) {
	start, err := l.index.DurableStart()
	cursor, failed := l.index.KV.Offset(keys.Cursor(l.index.GID))
	live = max(start, l.index.Rewritten())
	return live, max(cursor, live), errors.Join(err, failed)
}

// readable reads the first batch of s as any reader would, which reports damage.
func (l *Log) readable(s layout.Span) bool {
	b, err := batchio.ReadBatches(l.index, max(s.First, l.index.Start()), s.Next, 1, nil, nil, nil)
	record.PutBuffer(b)
	return !health.IsDamage(err)
}

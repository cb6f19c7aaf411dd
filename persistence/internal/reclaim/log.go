package reclaim

import (
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/compaction"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/packer"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/record"
)

// Log is what the reclaimer keeps of one log. Only a pass touches it, but for the atomics. The invariants:
//
//   - Nothing is freed at or after the start that Badger has, or from the segment on where a replay begins.
//   - Until the log is deleted, its files are freed under the editor's lock.
type Log struct {
	reclaimer  *Reclaimer
	index      *index.Log
	packing    *packer.Log
	compaction *compaction.Log
	roll       func(done func(error))

	swept             record.Offset // entries below are deleted
	owed              atomic.Bool   // the reclaimer wants to be told when Badger knows more of the start
	release           releaseState
	packed, compacted runFiles
}

// Add returns the reclaimer's part of a log. roll has the write queue start a new segment of it.
func (t *Reclaimer) Add(l *index.Log, p *packer.Log, c *compaction.Log, roll func(done func(error))) *Log {
	return &Log{reclaimer: t, index: l, packing: p, compaction: c, roll: roll, packed: runFiles{segs: l.Packs}}
}

// Schedule has the next pass look at the log.
func (l *Log) Schedule() {
	l.reclaimer.requeue(l)
	l.reclaimer.nudge()
}

// Trim moves the start of the log, and has what lies below it freed.
func (l *Log) Trim(to record.Offset) {
	if l.index.Trim(to) {
		l.Schedule()
	}
}

// Committed is told when Badger has taken writes that were acknowledged before.
func (l *Log) Committed() {
	if l.owed.Load() {
		l.Schedule()
	}
}

// Replaced frees what a compaction has replaced. Until then its copy counts as borrowed.
func (l *Log) Replaced(copied *space.Scratch) {
	t := l.reclaimer
	t.mu.Lock()
	t.trimmed[l], t.copies = true, append(t.copies, copied)
	t.mu.Unlock()
	t.nudge()
}

// SkipDelays has the next pass roll, punch and evacuate without waiting, for tests.
func (l *Log) SkipDelays() {
	defer l.reclaimer.Pause()()
	l.release.rolled, l.release.pinned = time.Time{}, time.Time{}
	l.release.punched, l.packed.punched, l.compacted.punched = time.Time{}, time.Time{}, time.Time{}
}

// releaseState is what is known of the log's own segments.
type releaseState struct {
	// pin is the first live entry that lies in an own segment. It holds until the log
	// start passes it or the log is truncated.
	pin     layout.Entry
	pinCuts uint64
	pinned  time.Time
	rolled  time.Time
	puncher
	dead atomic.Int64 // bytes before pin in its segment
}

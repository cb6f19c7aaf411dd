package persistence

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/packing"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/segment"
)

// A write that a start would replay from its frames needs only their fsync: that of its log's own
// segment, or of a shared one. It is acknowledged early, before Badger has its index entries.

// A write of more than sharedBytes is always worth an fsync of its own.
const sharedBytes = 128 << 10

// replayable reports whether a replay of one log restores all of w; q.mu is held.
func (w *Write) replayable() bool {
	// Truncations and trims take effect for readers in finishWrite, after their transaction.
	// Strict writes and Raft hard states are promised to be in Badger when they are answered.
	if len(w.Appends) == 0 || w.Strict || w.hard || w.truncates() || len(w.Trims) > 0 {
		return false
	}
	l := w.Appends[0].Log
	for i := range w.Appends {
		if a := &w.Appends[i]; a.Log != l || a.Count == 0 || l.index.IsRaft() != (a.Index > 0) {
			return false
		}
	}
	// The sync worker acknowledges the writes of an interval log. While strict is set, as in a
	// change of policy, every write of the log must wait for its commit.
	return !l.appends.flush.IsInterval() && l.appends.strict == 0
}

// shareable reports whether the frames of a replayable w may lie in a shared segment.
func (w *Write) shareable() bool {
	a := &w.Appends[0]
	return a.Index > 0 && a.Log.packing.MayShare() && (w.Each || len(w.Appends) == 1) && len(w.Sets)+len(w.Deletes) == 0
}

// prefersShared reports whether w, of so many bytes, is better off in a shared segment than in its
// log's own. What the pacer has delayed of that log counts towards sharedBytes; q.mu is held.
func (q *writeQueue) prefersShared(w *Write, bytes int) bool {
	q.spread.Note(q.writes, int(q.writing.Load()))
	if !w.replay || !w.shareable() {
		return false
	}
	appends := &w.Appends[0].Log.appends
	// Shared batches are written twice, since the evictor copies them to their log. That costs
	// more than the saved fsync if the batches are large, or if enough of this log's bytes wait
	// to be worth an fsync of their own.
	if bytes > min(sharedBytes-appends.paced.bytes, len(w.Appends)*2*q.opt.Threshold) {
		return false
	}
	backlog := q.pacer.recentBacklog()
	// Sharing saves fsyncs only while several logs are written at once. The backlog needs room
	// for a whole group, or the committer would have to put these batches into Badger.
	return q.spread.Shares(q.writes, appends.usualInFlight, backlog.Paces()) && backlog.Admits(layout.GroupBytes)
}

// payloadBytes is the size of w's batches.
func (w *Write) payloadBytes() (bytes int) {
	for i := range w.Appends {
		bytes += len(w.Appends[i].Payload)
	}
	return bytes
}

// weight is the work that sharing w leaves for the evictor.
func (w *Write) weight() int64 { return packing.Weight(len(w.Appends), int64(w.payloadBytes())) }

// earlyAcks picks those writes from the committer's groups. It belongs to the committer's goroutine.
type earlyAcks struct {
	c *committer
	// mainDisk is told how long each shared commit took, which shows whether that disk is congested.
	mainDisk *syncPool
	// load decides whether the node is busy enough to use shared segments.
	load sharedlog.Load
	// held has the logs with an item in this group that needs the transaction. Their later writes
	// need it too, or they would be durable before that item. pick resets it.
	held map[*Log]bool
	// own has the logs with a frame of this group in their own segment. pick resets it.
	own map[*Log]bool
	// shared passes writes from pick to write, and is empty between groups.
	shared []*Write
	// places is the buffer of write, kept to save allocations.
	places []segment.Place
}

// ownSegment reports whether the item is durable already, by the fsync of its log's own segment.
func (it *item) ownSegment() bool { return it.replays() && it.w.segs }

func (it *item) replays() bool {
	return it.w != nil && it.w.err == nil && it.w.replay && len(it.w.parts) <= 1
}

func (it *item) mayShare() bool { return it.replays() && !it.w.segs && it.w.shareable() }

// acknowledgeOwn acknowledges the first items as far as they are durable, and returns the rest.
//
// Those of partitions make the node busy too: in Badger, a quiet topic would wait for their indexing.
// That depends on their number, so each counts as one small batch at most.
func (e *earlyAcks) acknowledgeOwn(items []item) []item {
	for len(items) > 0 && items[0].ownSegment() {
		if w := items[0].w; w.shareable() {
			e.load.Busy(time.Now(), min(w.weight(), int64(e.c.opt.Threshold)))
		}
		e.c.unindexed.add(items[0].w)
		e.c.finish(items[:1], nil)
		items = items[1:]
	}
	return items
}

// acknowledgeShared writes the small batches of a busy node to a shared segment. It acknowledges
// the items before the first that needs a transaction, and returns the rest: the order is kept.
func (e *earlyAcks) acknowledgeShared(items []item) ([]item, error) {
	if !e.busy(items) {
		return items, nil
	}
	early := e.pick(items)
	if err := e.write(); err != nil {
		return items, err
	}
	for _, w := range early {
		e.c.unindexed.add(w)
	}
	n := 0
	// Early writes behind the first other item are durable, but their answers wait for its
	// transaction, since acknowledgements keep the order of the queue.
	for n < len(items) && items[n].w != nil && items[n].w.early {
		n++
	}
	e.c.finish(items[:n], nil)
	return items[n:], nil
}

func (e *earlyAcks) busy(items []item) bool {
	weight := int64(0)
	for i := range items {
		if it := &items[i]; it.mayShare() {
			weight += it.w.weight()
		}
	}
	if weight == 0 {
		return false
	}
	backlog := e.c.backlog()
	busy := e.load.Busy(time.Now(), weight) || backlog.Paces() // slowed writers are not a quiet node
	return busy && backlog.Admits(weight)
}

// pick returns the writes that need no transaction, and notes those among them that are to be shared.
func (e *earlyAcks) pick(items []item) []*Write {
	early := make([]*Write, 0, len(items))
	clear(e.held)
	clear(e.own)
	for i := range items {
		it := &items[i]
		if !it.replays() || !it.w.shareable() || e.held[it.w.Appends[0].Log] || e.replayNeedsDataDisk(it.w) {
			it.eachLog(func(l *Log) { e.held[l] = true })
			continue
		}
		if early = append(early, it.w); it.w.segs {
			e.own[it.w.Appends[0].Log] = true
		} else {
			e.shared = append(e.shared, it.w)
		}
	}
	return early
}

// replayNeedsDataDisk reports whether a start without a data disk would have to lose the only copy of
// w, if that were shared: it would follow a frame that Badger does not know, and that cannot be read.
func (e *earlyAcks) replayNeedsDataDisk(w *Write) bool {
	l := w.Appends[0].Log
	if w.segs || l.index.Placement == nil || !e.own[l] && !l.bundles.ownWaits() {
		return false
	}
	several, _ := l.index.Several() // false is the safe answer
	return !several
}

// write makes e.shared durable with one fsync.
func (e *earlyAcks) write() (err error) {
	defer e.c.health.Latency.End(e.c.health.Latency.Begin())
	writes, shared := e.shared, e.c.dir.Shared
	e.shared = e.shared[:0]
	defer clear(writes)
	// A log's batches lie side by side, so that one read takes them.
	slices.SortFunc(writes, func(a, b *Write) int {
		return cmp.Or(cmp.Compare(a.Appends[0].Log.index.GID, b.Appends[0].Log.index.GID), cmp.Compare(a.id, b.id))
	})
	for _, w := range writes {
		for i := range w.Appends {
			shared.Add(w.Appends[i].Log.index.GID, w.Appends[i].frame(w))
		}
	}
	began := time.Now()
	if e.places, err = shared.Commit(e.places[:0]); err != nil {
		return err
	}
	places, weight := e.places, int64(0)
	for _, w := range writes {
		weight += w.weight()
		for i := range w.Appends {
			a := &w.Appends[i]
			a.at, places = places[0], places[1:]
			a.Log.packing.SharedIn(a.at.Segment)
		}
	}
	if len(writes) > 0 {
		e.mainDisk.sharedCommitted(time.Since(began), weight)
	}
	e.c.advanced()
	shared.Progress.Wrote(weight)
	e.c.shared()
	return nil
}

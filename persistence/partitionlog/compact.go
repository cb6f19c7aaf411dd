package partitionlog

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Compaction is how a log is compacted, by Kafka's settings.
type Compaction struct {
	DirtyRatio float64       // min.cleanable.dirty.ratio
	MinLag     time.Duration // min.compaction.lag.ms: younger records stay; Unlimited: all do
	// MaxLag (max.compaction.lag.ms): older records wait neither for the ratio nor
	// for their segment to be full; Unlimited.
	MaxLag          time.Duration
	DeleteRetention time.Duration // delete.retention.ms; Unlimited
	// SegmentBytes and SegmentAge (segment.bytes, segment.ms) say which records
	// count as the active segment: those behind the last time that so many bytes,
	// or so much time, had come together. They are not touched. SegmentAge may be
	// Unlimited.
	SegmentBytes int64
	SegmentAge   time.Duration
	MapBytes     int // memory for the map of keys; 0: by Slot, or else 16 MiB
	// Slot bounds the memory and disk bandwidth of a pass; it may be nil.
	Slot *logcleaner.Slot
	// Store is where a pass spills the hashes of keys that do not fit in the map; nil: nowhere.
	Store *persistence.Store
	// KeepDeletesFrom is the Raft index from which on expired tombstones and markers
	// stay, because a replica or a topic channel needs them; 0: none do.
	KeepDeletesFrom uint64
	// Cuts, if not nil, are removed, and supersede nothing.
	Cuts *HiddenRanges
}

func (c Compaction) keepsDeletes(e persistence.Entry) bool {
	return c.KeepDeletesFrom > 0 && e.Index >= c.KeepDeletesFrom
}

const mapBytesNormal = 16 << 20

// Range is what a pass works on: all batches of [From, To) are rewritten, those
// of [Dirty, To) for the first time.
type Range struct {
	From, Dirty, To record.Offset
	// LearnTo, if above To: the keys up to there supersede earlier ones too, though
	// their batches stay as they are.
	LearnTo record.Offset
}

// Plan says whether a pass is worth it, and of what. dirty is where the last
// pass ended (Log.Rewritten); stable is the last stable offset; end is that of
// the log, whose last batch always stays. now is in ms since the epoch.
func (c Compaction) Plan(l Reader, x *Index, dirty, stable, end record.Offset, now int64) (r Range, ok bool, err error) {
	if c.MinLag < 0 {
		return Range{}, false, nil
	}
	if c.MaxLag >= 0 && (c.SegmentAge < 0 || c.MaxLag < c.SegmentAge) {
		c.SegmentAge = c.MaxLag
	}
	p := plan{Compaction: c, now: now, oldest: -1, lines: x.snapshot()}
	r = Range{From: l.Start(), Dirty: max(dirty, l.Start())}
	p.to = r.Dirty
	err = l.Entries(r.Dirty, func(e persistence.Entry) bool {
		p.behind += int64(e.Bytes)
		if e.Last+1 >= end || e.Last >= stable {
			p.cut()
		}
		p.add(e)
		return true
	})
	r.To = p.to
	if err != nil || r.To == r.Dirty {
		return r, false, err
	}
	clean := max(x.Size()-p.behind, 0)
	late := c.MaxLag >= 0 && now-p.oldest > c.MaxLag.Milliseconds()
	return r, late || float64(p.dirty) >= c.DirtyRatio*float64(clean+p.dirty), nil
}

// plan walks over the dirty entries and cuts them into segments.
type plan struct {
	Compaction
	now    int64
	to     record.Offset // behind the last sealed segment
	dirty  int64         // bytes below to
	behind int64         // bytes in all
	oldest int64         // time of the first record
	done   bool          // nothing more can be compacted

	lines []line // not yet passed

	bytes, first, newest int64 // of the segment that is being filled
	next                 record.Offset
}

func (p *plan) add(e persistence.Entry) {
	at := e.MaxTime
	if p.bytes > 0 && (p.bytes+int64(e.Bytes) > p.SegmentBytes || at >= 0 && p.first >= 0 && p.aged(at)) {
		p.seal()
	}
	if p.bytes == 0 {
		p.first, p.newest = -1, -1
	}
	if p.first < 0 {
		p.first = at // the first that has a time
	}
	if at < 0 {
		at = p.added(e.Base)
	}
	p.bytes += int64(e.Bytes)
	p.newest = max(p.newest, at)
	p.next = e.Last + 1
}

// added is when what lies at an offset was added, for records without a time.
func (p *plan) added(o record.Offset) int64 {
	for len(p.lines) > 0 && p.lines[0].next <= o {
		p.lines = p.lines[1:]
	}
	if len(p.lines) == 0 {
		return p.now
	}
	return min(p.lines[0].added, p.now)
}

// aged says that the segment reaches back too far at that time.
func (p *plan) aged(at int64) bool {
	return period.SegmentAge.FiredOnceIf(p.SegmentAge >= 0 && at-p.first > p.SegmentAge.Milliseconds(), time.UnixMilli(p.first))
}

// seal ends the segment.
func (p *plan) seal() {
	if p.done = p.done || p.now-p.newest < p.MinLag.Milliseconds(); !p.done {
		p.to, p.dirty = p.next, p.dirty+p.bytes
		if p.oldest < 0 {
			if p.oldest = p.first; p.first < 0 {
				p.oldest = p.newest
			}
		}
	}
	p.bytes = 0
}

// cut ends it all: what was met so far is sealed if it is old enough.
func (p *plan) cut() {
	if p.first < 0 {
		p.first = p.newest
	}
	if !p.done && p.bytes > 0 && (p.bytes >= p.SegmentBytes || p.aged(p.now)) {
		p.seal()
	}
	p.done = true
}

// Pass is a compaction that is prepared: its batches are on disk beside the old
// ones, which are still what readers see.
type Pass struct {
	Range
	Before, After int64 // bytes of the batches in the range
	// Gone are the markers that the State has to forget, and store that it has,
	// together with Finish.
	Gone []record.Offset
	// Unreadable are the batches that were kept without being compacted.
	Unreadable Unreadable
	// LastCleaned is the Raft index of the last batch that loses an expired tombstone
	// or marker; 0: none does.
	LastCleaned uint64
	// CleanedEnd is the offset after that batch.
	CleanedEnd record.Offset
	// SpillErr is why the range ends where the map was full, although there is a Store.
	SpillErr error
	// Slot is that of the Compaction. Its owner releases it after Finish or Cancel.
	Slot *logcleaner.Slot

	rewrite *persistence.Rewrite
	log     *persistence.Log
	backlog Backlog
}

// Prepare rewrites the batches of r. It takes its time, and runs outside of the
// actor; nothing changes before Finish, and when ctx ends it ends. producers and
// aborted are those of the State, aborted ones from r.From to r.To. The range
// ends earlier than planned where the map of keys is full, unless they can be spilled.
//
// The partition's part: every few seconds, when cleanup.policy has "compact",
// and no pass is under way, Plan and Prepare in a goroutine that reports back.
// Then in the actor State.DropAborted(pass.Gone), and a snapshot of the State is
// stored if that changed anything: readers must not be told of a transaction
// whose marker is gone. When it is on disk, pass.Finish and
// Index.Recount(log, pass.From, pass.To), again in a goroutine. A pass that is
// not wanted any more, because the partition stops, gets Cancel. A fetch reads
// its batches first and asks for the aborted transactions then.
// producer looks producers up as State.Producer does.
func (c Compaction) Prepare(ctx context.Context, l *persistence.Log, r Range, producer func(id int64) (Producer, bool), aborted []Aborted, now int64) (*Pass, error) {
	run := &passRun{Compaction: c, log: l, copy: l.Scratch(), cleaner: NewCleaner(c.mapBytes(), producer, aborted, c.DeleteRetention, now)}
	defer run.closeSpill()
	if c.Cuts != nil {
		run.cleaner.cuts = *c.Cuts
	}
	p, err := run.prepare(ctx, r)
	if !errors.Is(err, persistence.ErrNoSpace) {
		return p, err
	}
	spilled := run.spill != nil
	run.closeSpill()
	noSpace := run.copy.Fits(run.copyBytes)
	if !spilled || noSpace != nil {
		return nil, &SpaceError{run.copyBytes, cmp.Or(noSpace, err)}
	}
	spillErr := err // the copy fits without the spill file
	c.Store, run.cleaner.newest = nil, nil
	if p, err = c.Prepare(ctx, l, r, producer, aborted, now); err == nil {
		p.SpillErr = spillErr
	}
	return p, err
}

// prepare makes one attempt. It gives way to records also while it only reads, or is throttled.
func (r *passRun) prepare(outer context.Context, of Range) (_ *Pass, err error) {
	ctx, cancel := context.WithCancelCause(outer)
	defer func() {
		if errors.Is(err, context.Canceled) {
			err = cmp.Or(context.Cause(ctx), err)
		}
		cancel(nil)
	}()
	ctx = WithProgress(ctx, func() {
		progressOf(outer)()
		if err := r.checkSpace(); err != nil {
			cancel(err)
		}
	})
	p := &Pass{Range: of, Slot: r.Slot, log: r.log}
	learned, err := r.learn(ctx, p)
	if err != nil {
		return nil, err
	}
	p.backlog = noBacklog(learned)
	if err := r.beginRewrite(ctx, p); err != nil {
		return nil, err
	}
	if err := p.clean(ctx, r); err != nil {
		r.copyBytes += r.copyBytes / 4 // if space ran out, the next attempt waits for more
		return nil, errors.Join(err, p.Cancel())
	}
	p.Gone, p.Unreadable = r.cleaner.Gone, r.cleaner.unreadable
	return p, nil
}

// clean rewrites every batch of the range.
func (p *Pass) clean(ctx context.Context, run *passRun) error {
	c := run.cleaner
	return run.eachCleaned(ctx, c, p.Range, func(e persistence.Entry, out record.Batch) error {
		p.Before += int64(e.Bytes)
		if c.Expired > 0 && c.KeepExpired {
			p.backlog.Horizon = c.now
		} else if c.Expired > 0 {
			p.LastCleaned, p.CleanedEnd = e.Index, e.Last+1
		}
		if out == nil {
			p.rewrite.Drop(e)
			return nil
		}
		p.After += int64(len(out))
		run.written += int64(len(out))
		p.backlog.note(out, c)
		e.MaxTime = out.MaxTimestamp()
		return p.rewrite.Keep(e, out)
	})
}

// Finish makes the pass what readers see, in one transaction together with
// sets. It waits for the disk.
func (p *Pass) Finish(sets ...persistence.KV) error {
	return p.rewrite.Finish(append([]persistence.KV{p.backlog.set(p.log)}, sets...)...)
}

// Cancel gives the pass up.
func (p *Pass) Cancel() error { return p.rewrite.Cancel() }

package copyback

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
)

var retryPolicy = backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}

// errMoved is transient: the next round finds out who has written.
var errMoved = errors.New("the source's log has changed during a write")

// Partition describes one that is copied back.
type Partition struct {
	ID partition.ID
	// PromotionEnd is where both logs ended at the promotion. After a failover the local one went on at Next.
	PromotionEnd, Next int64
	// BatchBytes is the source's max.message.bytes, as far as it is known.
	BatchBytes int
	Compacted  bool
	// LeaderEpoch is the local one, if Compacted. A comparison of keys must read a single replica.
	LeaderEpoch int32
	// TombstoneRetention is the local delete.retention.ms.
	TombstoneRetention time.Duration
	// WatchOnly checks the source's log, and copies nothing.
	WatchOnly bool
}

// Progress is the state of a partition's copy.
type Progress struct {
	// Known says that the copy was found in the source's log. Without it only Err is set.
	Known bool
	// The source has the records before the offset Local, up to its offset Source. Those before Equal have kept their offsets.
	Local, Source, Equal int64
	End                  int64 // of the local log, when it was last seen
	Records              int64 // written since the promotion
	// Shifted says that some records have other offsets at the source, or that the logs' ends differ.
	Shifted bool
	// Suspect says that the source may have keys that were deleted here.
	Suspect bool
	// Expired says that it keeps keys that are older than the local log, deleted or not.
	Expired bool
	Late    Range // at the source: other producers' records that were accepted
	Lost    Range // here: deleted before they were copied
	// Err is why the last attempt failed. All have failed since Failing.
	Err     error
	Failing time.Time
}

// partitionCopy is a partition's checkpoint, with what only the running copier knows.
type partitionCopy struct {
	Partition
	checkpoint    // without Points before the first resume
	local, source Log
	version       int64 // of the stored checkpoint

	resumed   bool // the position is known to be the source's end
	contested bool // this copier has not written since it resumed
	mustSave  bool // before the next write
	wantsSave bool // soon
	moved     bool // since it was saved
	deferred  bool // it has a few records that wait for the next save
	limit     int  // bytes of a batch, once the source has refused BatchBytes

	end      int64     // of the local log
	caughtUp time.Time // the copy has read all that the log had then
	groups   []int64   // local offsets
	tracked  bool      // groups is known
	queue    []outgoing

	err              error
	failures         int
	failing, retryAt time.Time
}

func (p *partitionCopy) scanLocal(from, to int64) *scan {
	return &scan{log: p.local, id: p.ID, from: from, to: to, isolation: Committed}
}

func (p *partitionCopy) scanSource(from, to int64, isolation Isolation) *scan {
	return &scan{log: p.source, id: p.ID, from: from, to: to, isolation: isolation}
}

func (p *partitionCopy) batchBytes() int {
	if p.limit > 0 {
		return p.limit
	}
	return p.BatchBytes
}

// fail makes the copy start over from its stored checkpoint, after a backoff.
func (p *partitionCopy) fail(err error) {
	if p.err == nil {
		p.failing = time.Now()
	}
	p.err = err
	p.retryAt = time.Now().Add(retryPolicy.Delay(p.failures))
	p.failures++
	p.resumed = false
	p.dropQueue()
}

// dropQueue has its records read again, by when compaction may have removed some.
func (p *partitionCopy) dropQueue() {
	p.queue = nil
	p.caughtUp = time.Time{}
}

func (p *partitionCopy) succeed() { p.err, p.failures = nil, 0 }

// take queues the records of a chunk whose read began at a time. Without maySave it leaves a last
// few that would need a save.
func (p *partitionCopy) take(chunk Chunk, began time.Time, maySave bool) {
	from := p.position()
	if chunk.Err != nil {
		p.fail(chunk.Err)
		return
	}
	p.end = max(p.end, chunk.End)
	if chunk.Next <= from.Local { // other partitions have filled the answer
		return
	}
	if n := len(p.Planned); n > 0 && p.Planned[n-1].Local > from.Local { // retries must not grow the plan
		chunk = chunk.upTo(p.Planned[n-1].Local)
	}
	batches, err := pack(chunk, from, p.batchBytes())
	if err != nil {
		p.fail(err)
		return
	}
	for i := range batches {
		batches[i].end.Mixed = chunk.Sparse
	}
	last := batches[len(batches)-1].end
	whole := !chunk.Deleted && last.Local >= chunk.End
	if p.deferred = whole && !maySave && !linear(from, last); p.deferred {
		return
	}
	if chunk.Deleted {
		p.Lost.add(from.Local, chunk.Next, chunk.Next-from.Local)
	}
	// The config may have been lower a while ago, so it only vouches for a short time.
	tombstonesKept := time.Since(p.caughtUp) < min(p.TombstoneRetention, time.Minute)
	if p.Compacted && !p.Suspect && (chunk.Deleted || chunk.Sparse && !tombstonesKept) {
		p.Suspect, p.mustSave = true, true
	}
	if whole {
		p.caughtUp = began
	}
	p.enqueue(batches, chunk.Sparse || chunk.Deleted)
}

func (p *partitionCopy) enqueue(batches []outgoing, volatile bool) {
	var ends []point
	for _, b := range batches {
		ends = append(ends, b.end)
	}
	if p.plan(ends, volatile, p.contested) {
		p.mustSave = true
	}
	p.queue = batches
}

// acknowledge takes the source's answer to the first batch of the queue.
func (p *partitionCopy) acknowledge(ack Ack) {
	sent := p.queue[0]
	tooLarge := errors.Is(ack.Err, kerr.MessageTooLarge) || errors.Is(ack.Err, kerr.RecordListTooLarge)
	switch {
	case ack.Err == nil && ack.Offset == p.position().Source:
		p.contested = false
		p.dequeue()
	case ack.Err == nil, errors.Is(ack.Err, kerr.OutOfOrderSequenceNumber), errors.Is(ack.Err, kerr.DuplicateSequenceNumber), errors.Is(ack.Err, kerr.InvalidProducerEpoch):
		p.fail(errMoved)
	case errors.Is(ack.Err, kerr.UnknownProducerID) && sent.batch.BaseSequence() != 0: // it has expired, on a broker before 2.5
		p.bumpEpoch()
		p.mustSave = true
		p.dropQueue()
	case tooLarge && sent.batch.Count() > 1:
		p.limit = len(sent.batch) / 2
		p.dropQueue()
	case tooLarge:
		p.limit = 0
		p.fail(fmt.Errorf("the next record from offset %d on takes %d bytes; raise the topic's max.message.bytes at the source: %w", p.position().Local, len(sent.batch), ack.Err))
	default:
		p.fail(ack.Err)
	}
}

func (p *partitionCopy) dequeue() {
	p.advance(p.queue[0].end.Source)
	p.prunePoints()
	p.queue[0] = outgoing{}
	p.queue = p.queue[1:]
	p.moved = true
	p.succeed()
}

// prunePoints keeps those that an earlier copier has found for groups, until the groups are known.
func (p *partitionCopy) prunePoints() {
	if p.tracked || len(p.Points) > pointsMax+batchesMax {
		p.prune(p.groups)
	}
}

func (p *partitionCopy) progress() Progress {
	if len(p.Points) == 0 {
		return Progress{Err: p.err, Failing: p.failing}
	}
	at := p.position()
	progress := Progress{
		Known: true, Local: at.Local, Source: at.Source, End: max(p.end, at.Local), Records: max(at.Source-p.Points[0].Source-p.Late.Count, 0),
		Suspect: p.Suspect, Expired: p.Expired, Late: p.Late, Lost: p.Lost, Err: p.err, Failing: p.failing,
	}
	for _, known := range p.Points {
		progress.Shifted = progress.Shifted || !linear(point{}, known)
		if !progress.Shifted {
			progress.Equal = known.Local
		}
	}
	return progress
}

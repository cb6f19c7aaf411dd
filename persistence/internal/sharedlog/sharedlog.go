// Package sharedlog keeps the segments in which the partitions of a busy node share one write and
// one fsync. Batches stay only until they are packed into their own log's files, so retention,
// compaction and cold reads never meet a shared segment. The invariants:
//
//   - A frame is one Raft entry with records, and carries no other change.
//   - A frame is fsynced before it is acknowledged, and after all earlier entries of its log.
//   - Badger indexes every frame before the position that it stores. A start replays the rest.
//   - No log is truncated while it has a frame beyond that position, so a replay never brings back
//     an entry that has lost.
//   - A bad frame is damage up to the number in the durability checkpoint, and a torn tail beyond it.
//     A start removes a torn tail.
//   - Zeros may follow a segment's last frame. The next segment's first frame is chained to that one.
//   - A segment is deleted only when Badger has all its frames and nothing live refers to it.
package sharedlog

import (
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/segment"
)

// GID names the folder of the shared segments, and the key of their position. No log has it.
const GID = 0

// segmentBytes fits into the half of the smallest disk reserve that emptying a segment may use.
const segmentBytes = 64 << 20

// Log is the shared segments of a store. One goroutine calls Add, Commit and Roll.
type Log struct {
	// Segments is for reading. It is nil until Open.
	Segments *segment.Log
	// Progress is kept by the writer and the evictor.
	Progress Progress
	// Deleting is held by Release, and by a backup until it has linked the segments.
	Deleting sync.Mutex

	files   *segment.Files
	opt     segment.Options
	frames  []segment.Frame
	owners  []segment.Share
	prefill prefill
	durable atomic.Uint64
}

// Open finds the segments below root. It changes nothing.
func (l *Log) Open(root string, opt segment.Options) (err error) {
	opt.Bytes, opt.Stateless = min(opt.Bytes, segmentBytes), true
	opt.State = func() ([]byte, uint64) { return nil, 0 }
	// Descriptors of its own keep it from zero-copy reads, which do not pay for scattered batches.
	l.files, l.opt = segment.NewFiles(2*maxBacklog/segmentBytes), opt
	l.Segments, err = segment.Open(l.files, root, GID, opt)
	return err
}

// Close closes the files.
func (l *Log) Close() {
	if l.files != nil {
		l.files.Close()
	}
}

// Continue has the next frame follow end, in a new segment.
func (l *Log) Continue(end segment.Position) {
	end.Segment = max(end.Segment, logindex.SharedSegments)
	l.Segments.Continue(end, true)
	l.durable.Store(end.Index)
}

// Add puts a batch of log gid into the next Commit.
func (l *Log) Add(gid uint32, f segment.Frame) {
	l.owners = append(l.owners, segment.Share{GID: gid, Base: f.Base})
	f.Shares = l.owners[len(l.owners)-1:]
	l.frames = append(l.frames, f)
}

// Commit writes and fsyncs what was added, and appends the places to at. An error is final.
func (l *Log) Commit(at []segment.Place) ([]segment.Place, error) {
	if len(l.frames) == 0 {
		return at, nil
	}
	err := l.Segments.Append(l.frames)
	if err == nil {
		l.writeZeros()
		err = l.Segments.Sync()
	}
	if err == nil {
		l.durable.Store(l.Segments.End().Index)
	}
	for i := range l.frames {
		at = append(at, l.frames[i].At)
	}
	clear(l.frames)
	l.frames, l.owners = l.frames[:0], l.owners[:0]
	return at, err
}

// Durable is the number of the last frame that was fsynced.
func (l *Log) Durable() uint64 { return l.durable.Load() }

// Roll returns the segments there are. Nothing more is written to them.
func (l *Log) Roll() []segment.Info {
	l.Continue(l.Segments.End())
	return l.Segments.Segments()
}

// Release deletes segments that Roll has returned.
func (l *Log) Release(segments []segment.Info) error {
	l.Deleting.Lock()
	defer l.Deleting.Unlock()
	for _, info := range segments {
		if err := l.Segments.Delete(info.ID); err != nil {
			return err
		}
	}
	return segment.SyncDir(l.opt.Faults, l.Segments.Folder())
}

// Batch returns f as its log would have stored it, without the payload; ok is false if f is no batch.
func Batch(f *segment.Frame) (batch segment.Frame, ok bool) {
	if f.Kind != segment.Batch || len(f.Shares) != 1 {
		return batch, false
	}
	batch = *f
	batch.GID, batch.End = f.Shares[0].GID, segment.Position{}
	batch.Shares, batch.Meta, batch.Payload = nil, nil, nil
	return batch, true
}

const (
	// A node is busy while it takes busyBytes of partitions' batches in a busyWindow. Below that rate
	// Badger's compactions cost little.
	busyBytes  = 1 << 20
	busyWindow = 500 * time.Millisecond
)

// Load decides whether small batches go to a shared segment instead of Badger.
type Load struct {
	began     time.Time // the current window
	bytes     int64
	busyUntil time.Time
}

// Busy counts a group commit of so many bytes, and reports whether it is to be shared.
func (l *Load) Busy(now time.Time, bytes int64) bool {
	if now.Sub(l.began) >= busyWindow {
		l.began, l.bytes = now, 0
	}
	if l.bytes += bytes; l.bytes >= int64(period.Bytes(busyBytes)) {
		l.busyUntil = l.began.Add(2 * busyWindow)
	}
	return now.Before(l.busyUntil)
}

const (
	// prefillBytes of zeros are written at a time, while commits average up to smallCommit.
	prefillBytes = 128 << 10
	smallCommit  = 16 << 10
	pageBytes    = 4 << 10
)

// prefill decides when zeros are written ahead of the frames. An fsync of blocks that the file
// already has commits no metadata. fallocate would not do: its blocks are marked as written later.
type prefill struct {
	end    segment.Position // of the last commit
	filled int64            // where the zeros in that file end
	usual  int64            // bytes of a commit, a moving average
}

// after returns the range to fill after a commit that reaches to end. It never begins before end.
func (p *prefill) after(end segment.Position) (from, to int64) {
	if end.Segment != p.end.Segment {
		p.end.Offset, p.filled = 0, 0
	}
	p.usual += (end.Offset - p.end.Offset - p.usual) / 8
	p.end = end
	if end.Offset < p.filled || !p.small() {
		return 0, 0
	}
	p.filled = end.Offset - end.Offset%pageBytes + prefillBytes
	return end.Offset, p.filled
}

func (p *prefill) small() bool { return p.usual <= smallCommit }

var zeroPage [pageBytes]byte

// writeZeros ignores errors: frames do not need the zeros, and the fsync reports a failing disk.
func (l *Log) writeZeros() {
	end := l.Segments.End()
	from, to := l.prefill.after(end)
	if to = min(to, l.opt.Bytes); from >= to {
		return
	}
	f, err := os.OpenFile(l.Segments.Path(end.Segment), os.O_WRONLY, 0)
	if err != nil {
		return
	}
	// A larger write would make large folios, which every small commit dirties whole.
	for n := 0; from < to && err == nil; from += int64(n) {
		n, err = f.WriteAt(zeroPage[from%pageBytes:], from)
	}
	_ = f.Close()
}

const (
	// With appends in flight to so many logs, an fsync for each can cost more than copying their
	// small batches once more. That counts for the next spreadWrites writes.
	severalLogs  = 4
	manyLogs     = 32
	spreadWrites = 1024

	// DeepBytes in flight to each of several logs are worth its own fsync. One producer with Java's
	// defaults averages less: it has up to five batches of 16 KiB in flight to a partition.
	DeepBytes = 64 << 10
)

// Spread decides whether busy logs share an fsync, or write their small batches only once.
type Spread struct {
	severalUntil, manyUntil uint64 // numbers of writes
}

// Note is told how many logs have appends in flight when the write with this number arrives.
func (s *Spread) Note(write uint64, logs int) {
	if logs >= severalLogs {
		s.severalUntil = write + spreadWrites
	}
	if logs >= manyLogs {
		s.manyUntil = write + spreadWrites
	}
}

// Shares decides for a log that usually has so many bytes in flight. When packing is behind, the
// disk is short of bandwidth, and only many logs still gain.
func (s *Spread) Shares(write uint64, usualBytes int64, behind bool) bool {
	return write < s.manyUntil || write < s.severalUntil && usualBytes < DeepBytes && !behind
}

package segment

import (
	"encoding/binary"
	"math/rand/v2"
	"os"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// Limits say when the active segment is rolled. Both are checked when a frame is
// appended, as in Kafka: an idle log creates no files.
type Limits struct {
	// Bytes lowers Options.Bytes; 0 leaves it.
	Bytes int64
	// Age is counted from the segment's first batch; 0 or less is unlimited.
	Age time.Duration
	// Jitter is the most that is taken off Age, at random for each segment.
	Jitter time.Duration
}

const (
	// minLimitBytes keeps a tiny limit from creating a file for every batch.
	minLimitBytes = 64 << 10
	// stateShare keeps the state frame below an eighth of a full segment.
	stateShare = 8
)

// SetLimits applies from the next append on. It may be called at any time.
func (l *Log) SetLimits(limits Limits) { l.limits.Store(&limits) }

// Limits returns what SetLimits was last given.
func (l *Log) Limits() Limits {
	if limits := l.limits.Load(); limits != nil {
		return *limits
	}
	return Limits{}
}

// activeSegment is what the writer knows of the segment it appends to.
type activeSegment struct {
	stateBytes int64
	firstBatch time.Time // zero until there is one
	jitter     float64   // in [0, 1)
}

func (a *activeSegment) noteBatch(at time.Time) {
	if a.firstBatch.IsZero() {
		a.firstBatch, a.jitter = at, rand.Float64()
	}
}

// maxBytes is the size that the active segment must not outgrow.
func (l *Log) maxBytes() int64 {
	limit := l.Limits().Bytes
	if limit <= 0 {
		return l.opt.Bytes
	}
	return min(l.opt.Bytes, max(limit, minLimitBytes, stateShare*l.active.stateBytes))
}

// rollDue reports whether the next frame goes into a new segment whatever its size.
func (l *Log) rollDue() bool {
	limits := l.Limits()
	if l.fresh || limits.Age <= 0 || l.active.firstBatch.IsZero() {
		return l.fresh
	}
	jitter := time.Duration(l.active.jitter * float64(min(max(limits.Jitter, 0), limits.Age)))
	return period.SegmentAge.FiredOnceIf(time.Since(l.active.firstBatch) > limits.Age-jitter, l.active.firstBatch)
}

// measureFiles learns the sizes of the segments found at open. A file that cannot
// be read counts as empty here; recovery reports it.
func (l *Log) measureFiles() {
	for i := range l.segs {
		info := &l.segs[i]
		st, err := os.Stat(l.path(info.ID))
		if err != nil {
			continue
		}
		info.Bytes = st.Size()
		l.bytes += info.Bytes
		if i < len(l.segs)-1 || l.opt.Stateless {
			if sys, ok := st.Sys().(*syscall.Stat_t); ok && i == 0 {
				l.hole = max(info.Bytes-sys.Blocks*512, 0)
			}
			continue
		}
		info.StateBytes = min(firstFrameBytes(l.path(info.ID)), info.Bytes)
		l.active.stateBytes = info.StateBytes
		if !info.Empty() {
			l.active.noteBatch(st.ModTime()) // the first batch is at least this old
		}
	}
}

func firstFrameBytes(path string) int64 {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	var head [8]byte
	if _, err := f.ReadAt(head[:], 0); err != nil || binary.BigEndian.Uint32(head[:]) != magic {
		return 0
	}
	return int64(binary.BigEndian.Uint32(head[4:]))
}

// emptySlack has room for the frame that records a roll, and is less than the
// frame of the smallest record batch.
const emptySlack = headerSize + 32

// Empty reports whether the segment holds no batch, only its state frame.
func (i Info) Empty() bool {
	if i.encrypted {
		return i.Bytes-i.StateBytes <= emptySlack+encryption.Overhead
	}
	return i.Bytes-i.StateBytes <= emptySlack
}

// Bytes is the size of all segment files, less a punched hole and an empty active segment.
func (l *Log) Bytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.segs); n > 0 && l.segs[n-1].Empty() {
		return l.bytes - l.hole - l.segs[n-1].Bytes
	}
	return l.bytes - l.hole
}

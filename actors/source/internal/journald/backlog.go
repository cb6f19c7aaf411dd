package journald

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/backoff"
)

const (
	// staleAge is the age at which an entry, when it is read, suggests that more are waiting.
	staleAge = time.Second
	// probeInterval is how often a source that is behind looks up the journal's newest entry.
	// probeIntervalMin applies once it has reached that entry.
	probeInterval, probeIntervalMin = 5 * time.Second, 250 * time.Millisecond
	// entryBytesDefault is the assumed size of an entry until one has been read.
	entryBytesDefault = 100
)

// backlog estimates what is unread, for alerts and for a host that leaves. journalctl tells no
// sizes, so it multiplies the distance to the newest entry by the mean size of those read.
// The estimate is 0 only if the source has caught up. It is safe for concurrent use.
type backlog struct {
	boot id // the current one

	mu             sync.Mutex
	last           cursor // the last entry read, accepted or not
	entries, bytes int64  // read so far
	waitingBytes   int    // read, and not yet emitted
	// reading is false until the source has started, and while it fails or waits in Emit.
	reading bool
	// caughtUp says that last was new when it was read, or was the newest at a later probe.
	caughtUp bool
	// caughtUpBytes is bytes when that last held. It stands for the read part of a file, whose
	// growth tells an agent that leaves that only new entries are unread.
	caughtUpBytes int64

	// The last probe: when it began, last at that time, and its result.
	probed           time.Time
	probedAt, newest cursor
}

// start says that reading continues after last.
func (b *backlog) start(last cursor) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last, b.reading, b.caughtUp, b.probed = last, true, false, time.Time{}
}

// read notes an entry, and the size of the batch after it.
func (b *backlog) read(e *entry, now time.Time, waitingBytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last, b.waitingBytes = e.cursor, waitingBytes
	b.entries++
	b.bytes += int64(len(e.data))
	b.setCaughtUp(now.Sub(time.UnixMicro(int64(e.cursor.realtime))).Abs() <= staleAge)
}

func (b *backlog) setCaughtUp(is bool) {
	if b.caughtUp = is; is {
		b.caughtUpBytes = b.bytes
	}
}

// stop says that the source does not read, and returns whether it did.
func (b *backlog) stop() (wasReading bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasReading, b.reading = b.reading, false
	return wasReading
}

// emitted says that the batch was taken.
func (b *backlog) emitted(reading bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waitingBytes, b.reading = 0, reading
}

// beginProbe reports whether a probe is due.
func (b *backlog) beginProbe(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	reached := b.reading && b.last != b.probedAt && !b.behind()
	if b.reading && b.caughtUp || !reached && now.Sub(b.probed) < probeInterval {
		return false
	}
	b.probed, b.probedAt = now, b.last
	return true
}

func (b *backlog) endProbe(newest cursor) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.newest = newest
	b.setCaughtUp(!b.behind())
}

// behind reports whether the last probe found an entry that is still unread.
func (b *backlog) behind() bool { return !b.newest.IsZero() && b.newest.after(b.last, b.boot) }

func (b *backlog) unreadBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reading && b.caughtUp {
		return int64(b.waitingBytes)
	}
	entryBytes := int64(entryBytesDefault)
	if b.entries > 0 {
		entryBytes = max(b.bytes/b.entries, 1)
	}
	const entriesMax = 1 << 32 // keeps the product from overflowing
	return max(int64(b.waitingBytes)+int64(min(b.newest.distance(b.last), entriesMax))*entryBytes, 1)
}

// watchBacklog probes until ctx ends. The reader cannot: it is blocked while the source is paused
// or its channel is full.
func (s *source) watchBacklog(ctx context.Context) {
	for backoff.Sleep(ctx, probeIntervalMin) {
		if !s.backlog.beginProbe(time.Now()) {
			continue
		}
		if newest, err := s.journal.newest(ctx); err == nil { // the reader reports errors
			s.backlog.endProbe(newest)
		}
	}
}

// Files implements api.FileLister, with the journal as one file.
func (s *source) Files(limit int) api.FileList {
	list := api.FileList{Count: 1, UnreadBytes: s.backlog.unreadBytes()}
	if limit > 0 {
		s.backlog.mu.Lock()
		defer s.backlog.mu.Unlock()
		list.Files = []api.FileProgress{{
			Path:        cmp.Or(s.journal.dir, "the system journal"),
			SizeBytes:   s.backlog.caughtUpBytes + list.UnreadBytes,
			UnreadBytes: list.UnreadBytes,
			Note:        "estimated, since the source started",
		}}
	}
	return list
}

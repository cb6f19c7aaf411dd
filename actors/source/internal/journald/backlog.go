package journald

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
)

const (
	// staleAge is the age at which an entry, when it is read, suggests that more are waiting.
	staleAge = time.Second
	// silenceTime is how long journalctl must print nothing to show that none are.
	silenceTime = 500 * time.Millisecond
)

// backlog tells whether the source has caught up, which a host that leaves waits for.
// journalctl does not say how much is left, so the bytes are a lower bound.
type backlog struct {
	unreadBytes atomic.Int64 // the only field that other goroutines read

	// lastBytes is the size of the last entry; fresh is true if update has not seen it yet.
	lastBytes int
	written   time.Time
	fresh     bool
	// behindUntil is when the source counts as caught up, unless it reads another stale entry.
	behindUntil time.Time
}

// read notes an entry, whether or not the filter accepts it.
func (b *backlog) read(e *entry) {
	b.lastBytes = max(len(e.data), 1)
	b.written = time.UnixMicro(int64(e.cursor.realtime))
	if !b.fresh {
		b.fresh = true
		b.unreadBytes.Add(int64(b.lastBytes)) // the next update waits if the channel is full
	}
}

// update takes the bytes that wait to be emitted. It returns when it is due again; zero is never.
func (b *backlog) update(now time.Time, waitingBytes int) time.Time {
	if b.fresh {
		b.fresh = false
		b.behindUntil = time.Time{}
		if now.Sub(b.written) > staleAge {
			b.behindUntil = now.Add(silenceTime)
		}
	}
	if now.Before(b.behindUntil) {
		b.unreadBytes.Store(int64(waitingBytes + b.lastBytes))
		return b.behindUntil
	}
	b.unreadBytes.Store(int64(waitingBytes))
	return time.Time{}
}

// Files implements api.FileLister, with the journal as one file.
func (s *source) Files(limit int) api.FileList {
	list := api.FileList{Count: 1, UnreadBytes: s.backlog.unreadBytes.Load()}
	if limit > 0 {
		list.Files = []api.FileProgress{{
			Path:        cmp.Or(s.journal.dir, "the system journal"),
			UnreadBytes: list.UnreadBytes,
			Note:        "journalctl tells no sizes, so more may be unread",
		}}
	}
	return list
}

package segment

import (
	"maps"
	"sync"
	"time"
)

const (
	// readaheadBytes is what the kernel reads ahead of a mapping with huge pages.
	readaheadBytes = 4 << 20
	// readaheadIdle is how long a log that is not read keeps its share.
	readaheadIdle = time.Minute
)

// readahead chooses the logs that are read from the disk in huge pages. That takes a tenth
// of the CPU time of small ones, but with too many logs at once the page cache would drop
// what was read ahead before it is sent.
type readahead struct {
	mu    sync.Mutex
	limit int
	logs  map[uint32]time.Time // by gid: when it was last read
	swept time.Time
}

// EnableZeroCopy allows Pin, or says why it cannot. Beyond the kernel's ordinary readahead,
// it fills at most so many bytes of the page cache ahead of its readers.
func (s *Files) EnableZeroCopy(bytes int64) error {
	if err := canZeroCopy(); err != nil {
		return err
	}
	s.zeroCopy.Store(true)
	r := &s.readahead
	r.mu.Lock()
	defer r.mu.Unlock()
	r.limit, r.logs = int(bytes/readaheadBytes), map[uint32]time.Time{}
	return nil
}

// admit reports whether log gid may be read in huge pages.
func (r *readahead) admit(gid uint32, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.logs[gid]
	if !ok && len(r.logs) >= r.limit && now.Sub(r.swept) > time.Second {
		r.swept = now
		maps.DeleteFunc(r.logs, func(_ uint32, read time.Time) bool { return now.Sub(read) > readaheadIdle })
	}
	if ok = ok || len(r.logs) < r.limit; ok {
		r.logs[gid] = now
	}
	return ok
}

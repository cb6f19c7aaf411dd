package journald

import (
	"encoding/binary"
	"os"
	"time"
)

// jumpInterval is how long jumps are accepted after one that a restart did not repair: some journals have many.
const jumpInterval = time.Second

// step is how an entry follows the one that was read before it.
type step int

const (
	stepNext step = iota
	// stepJump skips sequence numbers. journalctl does that silently when it misses an entry of one
	// file while it looks at another, which a restart at the last cursor repairs.
	stepJump
	// stepGap is a jump that a restart does not repair: the journal lacks those numbers.
	stepGap
	// stepMoved is into the copy that journald makes when it flushes /run to /var. journalctl loses
	// its place among the entries of one instant, and a restart finds it again.
	stepMoved
)

// sequence checks that journalctl neither skips nor repeats entries.
type sequence struct {
	restartedAt cursor    // the entry before the last jump
	restartTime time.Time // entries from before it were complete when journalctl started
	acceptUntil time.Time // see jumpInterval
}

func (s *sequence) classify(last, next cursor) step {
	switch {
	case last.IsZero():
		return stepNext
	case next.boot == last.boot && next.monotonic == last.monotonic && next.seqnumID != last.seqnumID:
		return stepMoved
	case next.distance(last) <= 1:
		return stepNext
	case last == s.restartedAt:
		s.acceptUntil = time.Now().Add(jumpInterval)
		return stepGap
	case time.Now().Before(s.acceptUntil) && int64(next.realtime) < s.restartTime.UnixMicro():
		return stepGap
	}
	s.restartedAt, s.restartTime = last, time.Now()
	return stepJump
}

// tailSeqnum returns the last sequence number that a journal file has used, or 0 if it is unreadable.
func tailSeqnum(path string) uint64 {
	const offset = 160 // of tail_entry_seqnum; see https://systemd.io/JOURNAL_FILE_FORMAT
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	var field [8]byte
	if _, err := f.ReadAt(field[:], offset); err != nil {
		return 0
	}
	return binary.LittleEndian.Uint64(field[:])
}

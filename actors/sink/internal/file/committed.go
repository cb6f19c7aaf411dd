package file

import (
	"encoding/binary"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// CommitMarker is a Writer whose file can remember its committed length. Recover keeps at least that
// much even if its record says less: the record is then from an old disk, and the events may not come again.
type CommitMarker interface {
	// MarkCommitted need not be durable, and may run beside any other method.
	MarkCommitted(length int64)
}

// CommittedAttribute is the extended attribute that has a file's committed length.
const CommittedAttribute = "user.sluice.committed"

// EncodeMark returns the value of CommittedAttribute.
func EncodeMark(length int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(length)) }

// DecodeMark returns 0 for a missing or foreign value.
func DecodeMark(value []byte) int64 {
	if len(value) != 8 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(value))
}

// markDelay spares a NameNode an edit for each commit.
const markDelay = 10 * time.Second

// DelayedMarker is the CommitMarker of a remote file. Its mark lags, so where that is beyond the
// record, Recover must keep the whole file.
type DelayedMarker struct {
	log   *slog.Logger
	store func(value []byte) error

	mu      sync.Mutex
	length  int64
	pending *time.Timer // set from a commit until its length is taken to be stored
}

// NewDelayedMarker returns one that has store set CommittedAttribute.
func NewDelayedMarker(log *slog.Logger, store func(value []byte) error) *DelayedMarker {
	return &DelayedMarker{log: log, store: store}
}

// MarkCommitted implements CommitMarker.
func (m *DelayedMarker) MarkCommitted(length int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.length = length
	if m.pending == nil {
		m.pending = time.AfterFunc(markDelay, task.Guard(task.Logged(m.log, "marking a file's committed length"), m.FlushMark))
	}
}

// DropMark cancels a pending mark, and returns its length or 0.
func (m *DelayedMarker) DropMark() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pending == nil {
		return 0
	}
	m.pending.Stop()
	m.pending = nil
	return m.length
}

// FlushMark stores a pending mark now. A store without extended attributes is no error.
func (m *DelayedMarker) FlushMark() {
	if length := m.DropMark(); length > 0 {
		if err := m.store(EncodeMark(length)); err != nil {
			m.log.Debug("cannot mark a file's committed length", "err", err)
		}
	}
}

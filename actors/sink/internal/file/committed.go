package file

import (
	"context"
	"encoding/binary"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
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

// Attributes are the extended attributes of a remote store. One that refuses them has none, which is no error.
type Attributes interface {
	Attribute(ctx context.Context, path, key string) ([]byte, error)
	SetAttribute(ctx context.Context, path, key string, value []byte) error
}

// MayTruncate reports whether a remote file is known to have no committed event beyond length.
func MayTruncate(ctx context.Context, store Attributes, path string, length int64) (bool, error) {
	mark, err := store.Attribute(ctx, path, CommittedAttribute)
	if err == nil && mark == nil { // that means "no commit" only if the store keeps marks
		if err = store.SetAttribute(ctx, path, CommittedAttribute, EncodeMark(length)); err == nil {
			mark, err = store.Attribute(ctx, path, CommittedAttribute)
		}
	}
	return mark != nil && DecodeMark(mark) <= length, err
}

const (
	// markInterval spares a NameNode an edit for each commit.
	markInterval = time.Second
	// With many growing files the interval is longer, up to maxMarkInterval, to keep a sink to marksPerSecond.
	marksPerSecond  = 5
	maxMarkInterval = time.Minute
)

// Markers makes the DelayedMarkers of one backend, and paces them.
type Markers struct {
	active atomic.Int64 // those that have a timer
}

func (p *Markers) interval() time.Duration {
	return min(max(time.Duration(p.active.Load())*time.Second/marksPerSecond, markInterval), maxMarkInterval)
}

// DelayedMarker is the CommitMarker of a remote file. It stores a mark at once, unless it has done so
// within its interval. So the mark lags, and where it is beyond the record, Recover must keep the whole file.
type DelayedMarker struct {
	peers *Markers
	log   *slog.Logger
	store func(value []byte) error

	storing sync.Mutex // keeps the marks in order; taken before mu

	mu             sync.Mutex
	length, stored int64
	timer          *time.Timer // nil while the next mark need not wait
}

// New returns a marker that has store set CommittedAttribute.
func (p *Markers) New(log *slog.Logger, store func(value []byte) error) *DelayedMarker {
	return &DelayedMarker{peers: p, log: log, store: store}
}

// MarkCommitted implements CommitMarker.
func (m *DelayedMarker) MarkCommitted(length int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.length = length
	if m.timer == nil {
		m.peers.active.Add(1)
		m.timer = time.AfterFunc(0, task.Guard(task.Logged(m.log, "marking a file's committed length"), m.tick))
	}
}

// tick runs until it finds nothing to store, so it also retries.
func (m *DelayedMarker) tick() {
	tried := m.FlushMark()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.timer != nil && (tried || m.length > m.stored) {
		m.timer.Reset(m.peers.interval())
	} else {
		m.stopTimer()
	}
}

// stopTimer is called under mu.
func (m *DelayedMarker) stopTimer() {
	if m.timer != nil {
		m.peers.active.Add(-1)
		m.timer.Stop()
		m.timer = nil
	}
}

// StopMarking gives up a mark that is not stored yet.
func (m *DelayedMarker) StopMarking() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopTimer()
	m.stored = math.MaxInt64
}

// FlushMark stores a pending mark now, and reports whether there was one.
func (m *DelayedMarker) FlushMark() bool {
	m.storing.Lock()
	defer m.storing.Unlock()
	m.mu.Lock()
	length, pending := m.length, m.length > m.stored
	m.mu.Unlock()
	if !pending {
		return false
	}
	if err := m.store(EncodeMark(length)); err != nil {
		m.log.Debug("cannot mark a file's committed length", "err", err)
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stored = max(m.stored, length)
	return true
}

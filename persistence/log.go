package persistence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/binread"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// logEnv is what all logs of a store work with.
type logEnv struct {
	opt    *Options
	dir    *dataDir
	kv     *kvStore
	health *health
	space  *space
	queue  *writeQueue
	tender *tender
}

// Log is one log of batches: a channel's, a partition's. Reading it may go on
// while others write.
type Log struct {
	*logEnv
	name string
	gid  uint32
	segs *segment.Log
	raft atomic.Bool // it was opened as a raft log
	rewritten
	packs  runFiles
	head   head
	editor editor
	next   atomic.Int64 // one past the last acknowledged record
	start  atomic.Int64
	// lastIndex and lastTerm are of the last acknowledged raft entry.
	lastIndex, lastTerm atomic.Uint64
	lost                atomic.Pointer[voids] // as read last
	// flight is the bytes handed over and not yet answered.
	flight   atomic.Int64
	fresh    bool // made since the store was opened
	onDamage atomic.Pointer[func(*ErrDamaged)]
	cuts

	// Under queue.mu.
	flush       Policy
	state       [][]byte
	handed      record.Offset // where the next append begins
	begun       bool          // there was an append in this run
	first, last *part         // in the order of Submit, not yet with the committer
	todo        *part         // the first that no worker has taken
	working     bool          // some worker has the log, or will
	readyNext   *Log          // under syncPool.mu
	strict      int           // writes that lazy acks must wait for
	late        int           // parts of a lazy log that are acknowledged after their commit, and are not yet
	armed       bool          // a lazy sync will be due
	syncing     chan struct{} // closed when the lazy sync that runs beside the writes is over; nil: none runs
	flushDue    bool
	flushed     []chan error
	deleted     bool
	paced       pacedLog
	// leaving: it is lazy no more, but its state is still ordered with its appends.
	leaving bool

	stored  record.Offset // the start that Badger has, or is about to; the committer's own
	swept   record.Offset // entries below are deleted; the tender's own
	owed    atomic.Bool   // the tender wants to be told when Badger knows more of the start
	release releaseState

	lazyMu                  sync.Mutex
	unsynced                []Entry  // acknowledged, not yet in Badger
	unsyncedOf              []uint64 // the number of the bundle of each
	unsyncedBytes           int64
	bundles, indexedUpTo    uint64 // so far, and the last that Badger has
	bundleFirst, bundleLast *bundle
}

// Name of the log.
func (l *Log) Name() string { return l.name }

// Start is the first offset kept.
func (l *Log) Start() record.Offset { return record.Offset(l.start.Load()) }

// Next is one past the last acknowledged record.
func (l *Log) Next() record.Offset { return record.Offset(l.next.Load()) }

// removedStart is the start of a log whose deletion is committed.
const removedStart = record.Offset(1)<<62 - 1

func (l *Log) removed() bool { return l.Start() == removedStart }

// durableStart is the offset below which neither a reader nor the next start looks.
func (l *Log) durableStart() (record.Offset, error) {
	start, err := l.kv.offset(logKey(l.gid, 'f'))
	return min(start, l.Start()), err
}

// Lazy says whether batches are acknowledged before they are on disk.
func (l *Log) Lazy() bool {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	return l.flush.lazy()
}

// EntryID names a raft entry.
type EntryID struct{ Index, Term uint64 }

// lastEntry is the last acknowledged raft entry; none is 0.
func (l *Log) lastEntry() EntryID { return EntryID{l.lastIndex.Load(), l.lastTerm.Load()} }

// LastEntry is the last acknowledged raft entry; none has an Index of 0. It
// may be asked while no append is on its way.
func (l *Log) LastEntry() EntryID { return l.lastEntry() }

// ends notes that e, the newest entry, was acknowledged.
func (l *Log) ends(e Entry) {
	if e.Index > 0 {
		l.lastIndex.Store(e.Index)
		l.lastTerm.Store(e.Term)
	}
	l.next.Store(int64(e.Last) + 1)
}

// trimmed moves the start to to, never back and never past the end.
func (l *Log) trimmed(to record.Offset) {
	to = min(to, l.Next())
	for {
		now := l.start.Load()
		if int64(to) <= now {
			return
		}
		if l.start.CompareAndSwap(now, int64(to)) {
			l.tender.reclaim(l)
			return
		}
	}
}

// registration is what the store keeps of a log in its list of logs.
type registration struct {
	name    string
	flush   Policy
	state   [][]byte
	deleted bool
}

const (
	logLive    = 0
	logDeleted = 1
)

func (r registration) encode() []byte {
	b := []byte{logLive}
	if r.deleted {
		b[0] = logDeleted
	}
	b = name(b, r.name)
	b = name(b, r.flush.String())
	b = binary.AppendUvarint(b, uint64(len(r.state)))
	for _, p := range r.state {
		b = append(binary.AppendUvarint(b, uint64(len(p))), p...)
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, segment.Table))
}

func decodeRegistration(b []byte) (r registration, err error) {
	if len(b) < 6 || crc32.Checksum(b[:len(b)-4], segment.Table) != binary.BigEndian.Uint32(b[len(b)-4:]) {
		return r, errors.New("log registration checksum mismatch")
	}
	r.deleted = b[0] == logDeleted
	m := binread.New(b[1 : len(b)-4])
	r.name = string(m.VarBytes())
	flush := string(m.VarBytes())
	for n := m.Uvarint(); n > 0 && !m.Failed(); n-- {
		r.state = append(r.state, bytes.Clone(m.VarBytes()))
	}
	if m.Failed() {
		return r, errors.New("malformed log registration")
	}
	r.flush, err = ParsePolicy(flush)
	return r, err
}

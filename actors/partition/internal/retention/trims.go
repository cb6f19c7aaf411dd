// Package retention moves the start of a log, and keeps what a promoted topic must not lose yet.
//
// Where the log begins is the leader's to decide. In a group of several it is
// said by an entry without records, so that it holds for whoever leads next: who
// deleted records does not see them again. Each member then gives its own part
// back when it applies that entry.
package retention

import (
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
	"github.com/sluicehq/sluice/persistence/record"
)

// The entry; see FORMAT.md.
const (
	TrimKind  = 1
	trimBytes = 9
)

// errEntry says that an entry without records is of no kind that is known.
var errEntry = errors.New("invalid partition entry")

// TrimEntry returns the entry that has the log begin at to.
func TrimEntry(to record.Offset) []byte {
	return binary.BigEndian.AppendUint64([]byte{TrimKind}, uint64(to))
}

// ParseTrim returns the offset of a TrimEntry.
func ParseTrim(data []byte) (record.Offset, error) {
	if len(data) != trimBytes || data[0] != TrimKind {
		return 0, fmt.Errorf("%w: %d bytes", errEntry, len(data))
	}
	return record.Offset(binary.BigEndian.Uint64(data[1:])), nil
}

// trimShare: retention says so when it reclaims this share of the log at
// least, so that a log has few such entries however busy it is.
const trimShare = 64

// Raft is what Trims use of a replica.Member.
type Raft interface {
	Alone() bool
	Propose(data ...[]byte) error
}

// Trims are a leader's moves of the local log start.
//
//   - Each is answered once: when the log begins there on this node's disk, or with an error.
//   - Retention never moves the start past the last stable offset.
type Trims struct {
	View *view.View
	Raft Raft
	// TrimTo reclaims what lies below an offset, and then calls Answer.
	TrimTo func(record.Offset)

	trims []trim
	limit retentionLimit
}

// trim is a pending request to move the log start to the offset to.
type trim struct {
	to   record.Offset
	done func(record.Offset, error)
}

// retentionLimit keeps retention from deleting what read_committed consumers could not read yet.
type retentionLimit struct {
	held bool          // an open transaction held the last check back
	at   record.Offset // the last stable offset then
}

// apply returns to, or the last stable offset if that is lower. What a transaction has held
// back stays for one more check after its end, so that waiting consumers get all of it.
func (l *retentionLimit) apply(to, stable record.Offset) record.Offset {
	limit := stable
	if l.held {
		limit = min(limit, l.at)
	}
	l.held, l.at = to > stable, stable
	return min(to, limit)
}

// Retainable returns how far retention may move the start towards to, and whether that is worth an
// entry. The log has size bytes, of which gone lie below to.
func (r *Trims) Retainable(to record.Offset, size, gone, segmentBytes int64) (_ record.Offset, ok bool) {
	to = r.limit.apply(to, r.View.Stable)
	if to <= r.View.Start || !r.View.Leading {
		return to, false
	}
	worth := gone*trimShare >= size || gone >= segmentBytes || to == r.View.HW
	return to, worth || r.Raft.Alone()
}

// Waiting is the number of trims that are not answered.
func (r *Trims) Waiting() int { return len(r.trims) }

// NewestStart is the local start once all of those hold.
func (r *Trims) NewestStart() record.Offset {
	local := r.View.Start
	for _, waiting := range r.trims {
		local = max(local, waiting.to)
	}
	return local
}

// BeginLocallyAt has the local log of every member begin at to.
func (r *Trims) BeginLocallyAt(to record.Offset, done func(record.Offset, error)) {
	if r.Raft.Alone() {
		r.trims = append(r.trims, trim{to, done})
		r.TrimTo(to)
		return
	}
	if err := r.Raft.Propose(TrimEntry(to)); err != nil {
		done(-1, fmt.Errorf("trim %s: %w", r.View.ID, view.ErrNotLeader))
		return
	}
	r.trims = append(r.trims, trim{to, done})
}

// Answer tells those who wanted the log to begin where it does now.
func (r *Trims) Answer(err error) {
	all := r.trims
	r.trims = all[:0] // after a panic nobody is answered twice
	for _, t := range all {
		switch {
		case err != nil:
			t.done(-1, err)
		case t.to <= r.View.Start:
			t.done(r.View.Start, nil)
		default:
			r.trims = append(r.trims, t)
		}
	}
	clear(all[len(r.trims):])
}

// Drop fails the pending requests. Their outcome is unknown: the trims may still commit.
func (r *Trims) Drop(why error) {
	if len(r.trims) > 0 {
		r.Answer(fmt.Errorf("trim %s: %w", r.View.ID, why))
	}
}

// StartKnown is where the log begins, by its entries as well: the one that said
// so may have been applied without that being on disk.
func StartKnown(log raftstate.Log, applied uint64, start record.Offset) (record.Offset, error) {
	var list []persistence.Entry
	err := log.Recordless(func(e persistence.Entry) error {
		if e.Index <= applied && e.Bytes == trimBytes && raftpb.EntryType(e.Type) == raftpb.EntryNormal {
			list = append(list, e)
		}
		return nil
	})
	if err != nil {
		return start, err
	}
	for _, e := range list {
		data, err := log.Read(e, nil)
		if err != nil {
			return start, err
		}
		if to, err := ParseTrim(data); err == nil {
			start = max(start, to)
		}
	}
	return start, nil
}

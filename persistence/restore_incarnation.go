package persistence

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

// acceptedByRestore is the value of acceptedKey that a restore sets; a repair sets 1.
const acceptedByRestore = 2

var (
	restoredKey = NodeKey("restored")
	// adoptingKey holds the term jump until AdoptLogs has run.
	adoptingKey = NodeKey("restored/adopting")
)

// CopiedKey is set by a restore, and deleted by whoever has checked the store against its cluster.
func CopiedKey() []byte { return NodeKey("copied") }

// incarnation is how a restored store differs from its snapshot. The original went on, and clients,
// sinks and other nodes remember its offsets, raft terms and transaction numbers, so it continues beyond them.
type incarnation struct {
	number    uint64 // microseconds since the Unix epoch, at least
	sequence  uint64
	offsetGap int64
	gaps      map[string]int64 // of the logs that do not skip offsetGap
	termJump  uint64
	clustered bool
}

func newIncarnation(info SnapshotInfo, keepOffsets bool) incarnation {
	age := max(time.Since(info.Taken), 0)
	n := incarnation{
		number:    uint64(max(info.Taken.Add(age).UnixMicro(), 1)),
		sequence:  info.Sequence,
		termJump:  uint64(lineage.TermGap(age)),
		clustered: info.Clustered,
	}
	if !keepOffsets {
		n.offsetGap = lineage.WideGap(age)
	}
	// A member of a cluster marks its own replicas as stale, so its peers need not: they
	// would go on doing so at later restarts. A store that had no peers keeps its sequence,
	// by which those that have joined since recognize an old copy.
	if n.clustered {
		n.sequence = max(n.sequence, n.number)
	}
	return n
}

// start changes the logs of a store that was just restored.
func (n incarnation) start(logs []*Log, q *writeQueue) error {
	sets := []KV{{restoredKey, binary.BigEndian.AppendUint64(nil, n.number)}, {CopiedKey(), []byte{1}}}
	if n.clustered {
		sets = append(sets, KV{adoptingKey, binary.BigEndian.AppendUint64(nil, n.termJump)})
	}
	for _, l := range logs {
		raft := isRaft(l.gid, l.state)
		if raft {
			hard, err := l.jumpTerm(n.termJump)
			if err != nil {
				return err
			}
			sets = append(sets, hard)
		}
		gap, sized := n.gaps[l.name]
		if !sized {
			gap = n.offsetGap
		}
		switch {
		case raft && n.clustered: // a leader elected among stale replicas makes the gap
			sets = append(sets, l.restoredMarks()...)
			if sized {
				sets = append(sets, KV{l.gapKey(), appendOffset(nil, record.Offset(gap))})
			}
		case raft && l.lastEntry().Index == 0: // the group has not begun
		case gap > 0:
			next := l.Next() + record.Offset(gap)
			sets = append(sets, voidOf(l.gid, span{l.Next(), next}, "skipped by a restore: they may have been assigned after the backup"))
		}
	}
	return q.setAll(sets)
}

// jumpTerm returns the hard state of l with its term raised by jump.
func (l *Log) jumpTerm(jump uint64) (KV, error) {
	key := l.StateKey(KeyHardState)
	var hard raftpb.HardState
	v, _, err := l.kv.get(key)
	if err == nil {
		err = proto.Unmarshal(v, &hard)
	}
	if err == nil {
		term := max(hard.GetTerm(), l.lastEntry().Term) + jump
		v, err = proto.Marshal(&raftpb.HardState{Term: &term, Commit: new(hard.GetCommit())})
	}
	if err != nil {
		return KV{}, fmt.Errorf("raft state of log %s: %w", l.name, err)
	}
	return KV{key, v}, nil
}

// restoredMarks make a replica stale: it catches up with a leader, or, if all voters are
// present and too few are up to date, votes for the one with the longest log.
func (l *Log) restoredMarks() []KV {
	return []KV{{l.uncleanKey(), []byte("restored from a backup")}, {l.acceptedKey(), []byte{acceptedByRestore}}}
}

// gapKey holds the offset gap of a restored replica, for as long as it has those marks.
func (l *Log) gapKey() []byte { return l.StateKey(KeyConfState, 'o') }

// setAll stores sets in as many transactions as they need.
func (q *writeQueue) setAll(sets []KV) error {
	for part := range slices.Chunk(sets, tendKeys) {
		if err := q.Do(&Write{Sets: part}); err != nil {
			return err
		}
	}
	return q.flushLazy()
}

// Restored describes the last restore of a store.
type Restored struct {
	// Incarnation is the time of the restore in microseconds since the Unix epoch, or 0 if
	// the store was never restored. It is higher than any counter from before.
	Incarnation uint64
	// Adopting reports that AdoptLogs must run before any replica is started.
	Adopting bool
}

// Restored implements Store.Restored.
func (s *kvStore) Restored() (r Restored, err error) {
	v, _, err := s.get(restoredKey)
	if err != nil || len(v) != 8 {
		return r, err
	}
	r.Incarnation = binary.BigEndian.Uint64(v)
	_, r.Adopting, err = s.get(adoptingKey)
	return r, err
}

// AdoptLogs implements Store.AdoptLogs.
func (c *catalogue) AdoptLogs(names []string) error {
	jump, _, err := c.kv.get(adoptingKey)
	if err != nil || len(jump) != 8 {
		return err
	}
	var sets []KV
	for _, name := range names {
		l := c.byName(name)
		if l == nil {
			if l, err = c.OpenLog(name, LogOptions{Raft: true, Unclean: true}); err != nil {
				return err
			}
		}
		if l.lastEntry().Index > 0 {
			continue
		}
		hard, err := l.jumpTerm(binary.BigEndian.Uint64(jump))
		if err != nil {
			return err
		}
		sets = append(append(sets, hard), l.restoredMarks()...)
	}
	if err := c.queue.setAll(sets); err != nil {
		return err
	}
	return c.queue.Do(&Write{Deletes: [][]byte{adoptingKey}})
}

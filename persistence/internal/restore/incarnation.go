package restore

import (
	"encoding/binary"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/internal/backup"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
)

// acceptedByRestore is the value of keys.Accepted that a restore sets; a repair sets 1.
const acceptedByRestore = 2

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

func newIncarnation(info backup.SnapshotInfo, keepOffsets bool) incarnation {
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
func (n incarnation) start(logs []*index.Log, q writes.Queue) error {
	sets := []layout.KV{{Key: keys.Restored, Value: binary.BigEndian.AppendUint64(nil, n.number)}, {Key: keys.Copied(), Value: []byte{1}}}
	if n.clustered {
		sets = append(sets, layout.KV{Key: keys.Adopting, Value: binary.BigEndian.AppendUint64(nil, n.termJump)})
	}
	for _, l := range logs {
		raft := l.IsRaft()
		if raft {
			hard, err := jumpTerm(l, n.termJump)
			if err != nil {
				return err
			}
			sets = append(sets, hard)
		}
		gap, sized := n.gaps[l.Name]
		if !sized {
			gap = n.offsetGap
		}
		switch {
		case raft && n.clustered: // a leader elected among stale replicas makes the gap
			sets = append(sets, restoredMarks(l)...)
			if sized {
				sets = append(sets, layout.KV{Key: keys.Gap(l.GID), Value: keys.AppendOffset(nil, record.Offset(gap))})
			}
		case raft && l.LastEntry().Index == 0: // the group has not begun
		case gap > 0:
			next := l.Next() + record.Offset(gap)
			sets = append(sets, layout.EncodeOffsetGap(l.GID, layout.Span{First: l.Next(), Next: next}, "skipped by a restore: they may have been assigned after the backup"))
		}
	}
	return writes.SetAll(q, sets)
}

// jumpTerm returns the hard state of l with its term raised by jump.
func jumpTerm(l *index.Log, jump uint64) (layout.KV, error) {
	key := keys.Log(l.GID, keys.HardState)
	var hard raftpb.HardState
	v, _, err := l.KV.Get(key)
	if err == nil {
		err = proto.Unmarshal(v, &hard)
	}
	if err == nil {
		term := max(hard.GetTerm(), l.LastEntry().Term) + jump
		v, err = proto.Marshal(&raftpb.HardState{Term: &term, Commit: new(hard.GetCommit())})
	}
	if err != nil {
		return layout.KV{}, fmt.Errorf("raft state of log %s: %w", l.Name, err)
	}
	return layout.KV{Key: key, Value: v}, nil
}

// restoredMarks make a replica stale: it catches up with a leader, or, if all voters are
// present and too few are up to date, votes for the one with the longest log.
func restoredMarks(l *index.Log) []layout.KV {
	return []layout.KV{{Key: keys.Unclean(l.GID), Value: []byte("restored from a backup")}, {Key: keys.Accepted(l.GID), Value: []byte{acceptedByRestore}}}
}

// Restored describes the last restore of a store.
type Restored struct {
	// Incarnation is the time of the restore in microseconds since the Unix epoch, or 0 if
	// the store was never restored. It is higher than any counter from before.
	Incarnation uint64
	// Adopting reports that AdoptLogs must run before any replica is started.
	Adopting bool
}

// Last implements Store.Restored.
func Last(s *badgerdb.DB) (r Restored, err error) {
	v, _, err := s.Get(keys.Restored)
	if err != nil || len(v) != 8 {
		return r, err
	}
	r.Incarnation = binary.BigEndian.Uint64(v)
	_, r.Adopting, err = s.Get(keys.Adopting)
	return r, err
}

// AdoptLogs implements Store.AdoptLogs. empty returns the expected logs that have no entry.
func AdoptLogs(kv *badgerdb.DB, q writes.Queue, empty func() ([]*index.Log, error)) error {
	jump, _, err := kv.Get(keys.Adopting)
	if err != nil || len(jump) != 8 {
		return err
	}
	logs, err := empty()
	if err != nil {
		return err
	}
	var sets []layout.KV
	for _, l := range logs {
		hard, err := jumpTerm(l, binary.BigEndian.Uint64(jump))
		if err != nil {
			return err
		}
		sets = append(append(sets, hard), restoredMarks(l)...)
	}
	if err := writes.SetAll(q, sets); err != nil {
		return err
	}
	return q.Apply(writes.Changes{Deletes: [][]byte{keys.Adopting}})
}

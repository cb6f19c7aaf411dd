package repair

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/writes"
)

// The first byte and the size of the entry that says which objects of the tier are a partition's.
const (
	tierHeadKind  = 'T'
	tierHeadBytes = 57
)

func termOfHead(head []byte) uint32 {
	if len(head) < tierHeadBytes {
		return 0
	}
	return binary.BigEndian.Uint32(head[1:])
}

// lastTierHead returns the data of the last such entry that is intact, or nil. It may be in no
// snapshot yet. outdated says that a later one is damaged.
func lastTierHead(l *index.Log) (head []byte, outdated bool, err error) {
	mark, _ := l.Mark() // a corrupt one excludes no entry
	err = l.KV.Scan(keys.Log(l.GID, keys.Recordless), keys.AppendRecordless(nil, l.GID, mark.Index+1), func(k, v []byte) error {
		e, data, err := layout.DecodeEntry(k, v)
		if err == nil && (e.Type != uint8(raftpb.EntryNormal) || e.Bytes != tierHeadBytes) {
			return nil
		}
		if err == nil && e.At.Segment != 0 {
			data, err = l.SegsOf(e.At.Segment).Read(e.At, nil)
		}
		switch {
		case err != nil, e.At.Segment == 0 && !layout.Intact(v):
			outdated = true
		case data[0] == tierHeadKind:
			head, outdated = slices.Clone(data), false
		}
		return nil
	})
	return head, outdated, err
}

// uncheckedMark has the partition of l compare it with its backup before it serves.
func uncheckedMark(l *index.Log) layout.KV {
	return layout.KV{Key: append(keys.Log(l.GID, keys.ConfState), keys.Unchecked), Value: []byte{1}}
}

// markIfPossiblyLost marks the only replica of a partition that may have lost records.
func (r *Repair) markIfPossiblyLost(m *logRepair) error {
	l := m.log
	possiblyLost := r.behind || r.onLostDisk[l.GID] || slices.ContainsFunc(r.losses, func(d health.Doubt) bool { return d.Log == l.Name })
	if m.several || !l.IsRaft() || !possiblyLost {
		return nil
	}
	return r.Queue.Apply(writes.Changes{Sets: []layout.KV{uncheckedMark(l)}})
}

// recordLoss tells the partition of l what to look for in the tier's store. It can be repeated.
func recordLoss(l *index.Log, minHeadTerm uint32) error {
	key := keys.Log(l.GID, keys.Repair)
	value, _, err := l.KV.Get(key)
	if err != nil {
		return err
	}
	earlier, _ := DecodeLoss(value) // a corrupt one is replaced
	loss := Loss{MinHeadTerm: max(minHeadTerm, earlier.MinHeadTerm)}
	return l.Queue.Apply(writes.Set(key, loss.Encode()))
}

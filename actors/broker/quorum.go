package broker

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
)

// Quorum is who decides about the metadata, and how far everyone is who has it:
// whoever leads it is asked. It blocks.
func (l *Leaders) Quorum(ctx context.Context) (QuorumIs, error) {
	node, _, ok := l.Leader(metadataID)
	if !ok {
		return QuorumIs{}, fmt.Errorf("%s: %w: no leader is known", metadataID, partition.ErrNotLeader)
	}
	q, err := askNode(ctx, l.env, node, Quorum{}, l.quorumFor)
	return q, cmp.Or(err, q.Failure.error())
}

func (l *Leaders) quorumFor(done func(QuorumIs)) {
	metadata := l.catalog.metadata.Load()
	if metadata == nil {
		done(QuorumIs{Failure: failureOf(fmt.Errorf("%s: %w: the node is starting", metadataID, partition.ErrNotLeader))})
		return
	}
	metadata.Survey(func(s partition.Status, err error) {
		if err != nil {
			done(QuorumIs{Failure: failureOf(err)})
			return
		}
		done(quorumOf(s, time.Now().UnixMilli()))
	})
}

// quorumOf is what a leader knows of its group.
func quorumOf(s partition.Status, now int64) QuorumIs {
	q := QuorumIs{Leader: int32(s.Leader), Epoch: s.Epoch, Committed: int64(s.Commit)}
	q.Members = append(q.Members, QuorumMember{Node: q.Leader, Votes: true, Has: int64(s.Last), HeardAt: now, SyncedAt: now})
	for _, p := range s.Peers {
		q.Members = append(q.Members, QuorumMember{Node: int32(p.Node), Votes: !p.Learner, Has: int64(p.Match), HeardAt: p.HeardAt, SyncedAt: p.SyncedAt})
	}
	slices.SortFunc(q.Members, func(a, b QuorumMember) int { return int(a.Node - b.Node) })
	return q
}

func (m Quorum) AppendBinary(b []byte) ([]byte, error) { return b, nil }

func (m *Quorum) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	return r.end("quorum")
}

const quorumMemberBytes = 4 + 1 + 3*8

func (m QuorumIs) AppendBinary(b []byte) ([]byte, error) {
	b = binary.BigEndian.AppendUint32(b, uint32(m.Leader))
	b = binary.BigEndian.AppendUint32(b, uint32(m.Epoch))
	b = binary.BigEndian.AppendUint64(b, uint64(m.Committed))
	b = binary.BigEndian.AppendUint32(b, uint32(len(m.Members)))
	for _, x := range m.Members {
		b = appendBool(binary.BigEndian.AppendUint32(b, uint32(x.Node)), x.Votes)
		for _, v := range [...]int64{x.Has, x.HeardAt, x.SyncedAt} {
			b = binary.BigEndian.AppendUint64(b, uint64(v))
		}
	}
	return appendFailure(b, m.Failure), nil
}

func (m *QuorumIs) UnmarshalBinary(b []byte) error {
	r := newReader(b)
	*m = QuorumIs{Leader: int32(r.Uint32()), Epoch: int32(r.Uint32()), Committed: int64(r.Uint64())}
	for n := r.count(quorumMemberBytes); n > 0; n-- {
		m.Members = append(m.Members, QuorumMember{Node: int32(r.Uint32()), Votes: r.bool(), Has: int64(r.Uint64()), HeardAt: int64(r.Uint64()), SyncedAt: int64(r.Uint64())})
	}
	m.Failure = r.failure()
	return r.end("quorum description")
}

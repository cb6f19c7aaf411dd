package replica

import (
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A snapshot is where the log begins, with what the owner knows. What it knows
// is of its last applied index, which is behind the snapshot's: what lies in
// between is sent as entries and applied once more to a state that has it
// already, so owners must take no harm from that. The members are of the same
// later index, and changes up to it are not applied again.

const (
	snapshotVersion = 1
	snapshotHead    = 1 + 3*8
)

// Snapshot implements raft.Storage.
func (s *storage) Snapshot() (*raftpb.Snapshot, error) {
	out, err := s.State.Snapshot()
	if err != nil {
		if !errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable) {
			s.conf.Unreadable(err)
		}
		return nil, raft.ErrSnapshotTemporarilyUnavailable // raft panics on any other error
	}
	start, end := s.State.Begin()
	b := make([]byte, 1, snapshotHead)
	b[0] = snapshotVersion
	for _, v := range [...]uint64{uint64(start), uint64(end), s.membership.confIndex} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	if s.conf.Snapshot != nil {
		b = append(b, s.conf.Snapshot()...)
	}
	out.Data = b
	return out, nil
}

var errSnapshot = errors.New("unsupported snapshot version")

// install makes a write of a leader's snapshot, and gives it to the owner.
func (m *Member) install(s *raftpb.Snapshot) error {
	b := s.GetData()
	if len(b) < snapshotHead || b[0] != snapshotVersion {
		return fmt.Errorf("%s: snapshot at %d: %w", m.conf.Log.Name(), s.GetMetadata().GetIndex(), errSnapshot)
	}
	x := &Snapshot{
		Index: s.GetMetadata().GetIndex(), Term: s.GetMetadata().GetTerm(),
		Start: record.Offset(binary.BigEndian.Uint64(b[1:])), End: record.Offset(binary.BigEndian.Uint64(b[9:])),
		Data: b[snapshotHead:],
	}
	w := m.writer.newWrite()
	mark := persistence.Mark{EntryID: persistence.EntryID{Index: x.Index, Term: x.Term}, Next: x.End}
	m.state.Install(&w.Write, mark, x.Start)
	if err := m.state.SetConf(&w.Write, proto.CloneOf(s.GetMetadata().GetConfState())); err != nil {
		return err
	}
	m.membership.setConfIndex(w, binary.BigEndian.Uint64(b[17:]))
	m.membership.alone, m.node.applied, m.node.newest, m.writer.begunTerm = m.state.Alone(), x.Index, max(m.node.newest, x.Index), x.Term
	m.writer.submit(w)
	x.Write = w
	m.out.Installed = x
	return nil
}

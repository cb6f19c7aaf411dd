package replica

import (
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence"
)

// A replica whose disk has failed has no Member. It may replace its log with an empty one once
// another member Covers it.

const lostDiskReason = "lost a data disk, and is copied again from the leader"

// LostDiskReason is RefillReason for a log on a failed disk. promised is from Member.Promised;
// without it the replica does not vote until it has caught up.
func LostDiskReason(promised *persistence.EntryID) string { return withEnd(lostDiskReason, promised) }

// IsLostDiskReason reports whether a log is unclean for a LostDiskReason.
func IsLostDiskReason(reason string) bool { return strings.HasPrefix(reason, lostDiskReason) }

// Promised returns an entry behind which no commit can count on this member; nil if that is unknown.
// The member must send nothing afterwards.
func (m *Member) Promised() *persistence.EntryID {
	end := m.votingEnd()
	if end == nil || m.node == nil || !m.Leading() {
		return end
	}
	// Only the leader counts its own copies, and it has used them up to its commit index.
	if commit := m.node.BasicStatus().GetCommit(); m.begun > 0 && commit >= m.begun {
		return &persistence.EntryID{Index: commit, Term: m.term}
	}
	return end
}

// Covers reports whether this member has every committed entry of another one, and stays a voter.
// promised is the other's Promised.
func (m *Member) Covers(promised *persistence.EntryID) bool {
	conf := m.members()
	pending, err := m.pendingChanges()
	if err != nil || m.greeting.unclean || !isVoter(conf, m.conf.ID) || slices.ContainsFunc(pending, m.losesVoteBy) {
		return false
	}
	if promised != nil && upToDate(m.end(), *promised) {
		return true
	}
	// Nothing is committed without a member that every quorum needs, not even a change of the voters.
	others := map[uint64]bool{}
	for _, id := range m.others() {
		others[id] = true
	}
	return len(pending) == 0 && !elects(conf, others)
}

// pendingChanges are the membership changes that are in the log, and not applied.
func (m *Member) pendingChanges() (changes []*raftpb.ConfChangeV2, err error) {
	for _, e := range m.state.RecordlessEntries() {
		if e.Index <= m.confIndex || raftpb.EntryType(e.Type) == raftpb.EntryNormal {
			continue
		}
		entries, err := m.state.Entries(e.Index, e.Index+1, All)
		if err != nil {
			return nil, err
		}
		change, err := changeOf(entries[0])
		if err != nil {
			return nil, err
		}
		changes = append(changes, change.AsV2())
	}
	return changes, nil
}

func (m *Member) losesVoteBy(change *raftpb.ConfChangeV2) bool {
	outgoing := !slices.Contains(m.members().GetVoters(), m.conf.ID)
	return outgoing || slices.ContainsFunc(change.GetChanges(), func(c *raftpb.ConfChangeSingle) bool { return c.GetNodeId() == m.conf.ID })
}

// PeerOffline treats another member as if its node were down, until its next message.
// Turn has to be called next.
func (m *Member) PeerOffline(id uint64) {
	if m.node == nil || m.sparse.storing != nil {
		return // it is told again
	}
	if m.offline == nil {
		m.offline = map[uint64]bool{}
	}
	m.offline[id] = true
	m.unreachable(id)
}

// heardOf ends PeerOffline.
func (m *Member) heardOf(id uint64) {
	if m.offline[id] {
		delete(m.offline, id)
		delete(m.still.down, id)
	}
}

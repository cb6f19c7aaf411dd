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
	end := m.handshake.votingEnd()
	if end == nil || m.node.RawNode == nil || !m.Leading() {
		return end
	}
	// Only the leader counts its own copies, and it has used them up to its commit index.
	if commit := m.node.BasicStatus().GetCommit(); m.node.begun > 0 && commit >= m.node.begun {
		return &persistence.EntryID{Index: commit, Term: m.node.term}
	}
	return end
}

// Covers reports whether this member has every committed entry of another one, and stays a voter.
// promised is the other's Promised.
func (m *Member) Covers(promised *persistence.EntryID) bool {
	conf := m.handshake.members()
	pending, err := m.membership.pendingChanges()
	if err != nil || m.handshake.unclean || !isVoter(conf, m.conf.ID) || slices.ContainsFunc(pending, m.losesVoteBy) {
		return false
	}
	if promised != nil && upToDate(endOf(m.state), *promised) {
		return true
	}
	// Nothing is committed without a member that every quorum needs, not even a change of the voters.
	others := map[uint64]bool{}
	for _, id := range m.handshake.others() {
		others[id] = true
	}
	return len(pending) == 0 && !elects(conf, others)
}

func (m *Member) losesVoteBy(change *raftpb.ConfChangeV2) bool {
	outgoing := !slices.Contains(m.handshake.members().GetVoters(), m.conf.ID)
	return outgoing || slices.ContainsFunc(change.GetChanges(), func(c *raftpb.ConfChangeSingle) bool { return c.GetNodeId() == m.conf.ID })
}

// PeerOffline treats another member as if its node were down, until its next message.
// Turn has to be called next.
func (m *Member) PeerOffline(id uint64) {
	if m.node.RawNode == nil || m.sparse.storing != nil {
		return // it is told again
	}
	m.peers.setOffline(id)
	m.quiet.unreachable(id)
}

package replica

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
)

// A member that discards a sound log to copy the leader's is unclean, but knows where that log
// ended. So it still votes, as it would have with that log. Otherwise it could not form a majority
// with the leader, which has to be re-elected to welcome it.
//
// The end is stored as the reason in persistence.UncleanKey: whatever finds a real loss
// overwrites it, and so ends the voting.
const (
	refillReason = "missed deletes, and is copied again from the leader"
	discardedEnd = "its log ended at index %d of term %d"
)

// RefillReason is the value of persistence.UncleanKey for an empty log that replaces the member's
// and keeps its term, vote and membership. The member must send nothing afterwards.
func (m *Member) RefillReason() string { return withEnd(refillReason, m.handshake.votingEnd()) }

// votingEnd is how far the log of a candidate must go to get the member's vote; nil if it does not vote.
func (hs *handshake) votingEnd() *persistence.EntryID {
	end := endOf(hs.state)
	switch discarded := hs.discarded; {
	case hs.unclean && discarded == nil:
		return nil
	case discarded != nil && !upToDate(end, *discarded):
		end = *discarded
	}
	return &end
}

func withEnd(reason string, end *persistence.EntryID) string {
	if end == nil {
		return reason
	}
	return reason + "; " + fmt.Sprintf(discardedEnd, end.Index, end.Term)
}

// loadDiscarded takes the end of the discarded log from a RefillReason.
func (hs *handshake) loadDiscarded(reason []byte) {
	var end persistence.EntryID
	_, rest, _ := strings.Cut(string(reason), "; ")
	if _, err := fmt.Sscanf(rest, discardedEnd, &end.Index, &end.Term); err == nil {
		hs.discarded = &end
	}
	if hs.conf.Unclean || len(hs.membership.lost) > 0 {
		hs.forgetDiscarded()
	}
}

// forgetDiscarded makes the member like any unclean one: it may have lost more than it discarded.
func (hs *handshake) forgetDiscarded() {
	if hs.discarded != nil {
		hs.discarded = nil
		hs.writer.mark(persistence.UncleanKey(hs.conf.Log))
	}
}

// coversDiscarded reports whether a candidate's log is at least as up-to-date as the discarded one.
// Raft then compares it with the new one.
func (hs *handshake) coversDiscarded(vote *raftpb.Message) bool {
	candidate := persistence.EntryID{Index: vote.GetIndex(), Term: vote.GetLogTerm()}
	return hs.discarded != nil && upToDate(candidate, *hs.discarded)
}

// endOf is the last entry on disk.
func endOf(state *raftstate.State) (e persistence.EntryID) {
	e.Index, _ = state.LastIndex()
	e.Term, _ = state.Term(e.Index)
	return e
}

func upToDate(end, other persistence.EntryID) bool {
	return cmp.Or(cmp.Compare(end.Term, other.Term), cmp.Compare(end.Index, other.Index)) >= 0
}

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

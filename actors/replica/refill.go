package replica

import (
	"cmp"
	"fmt"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence"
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
func (m *Member) RefillReason() string { return withEnd(refillReason, m.votingEnd()) }

// votingEnd is how far the log of a candidate must go to get the member's vote; nil if it does not vote.
func (m *Member) votingEnd() *persistence.EntryID {
	end := m.end()
	switch discarded := m.greeting.discarded; {
	case m.greeting.unclean && discarded == nil:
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
func (m *Member) loadDiscarded(reason []byte) {
	var end persistence.EntryID
	_, rest, _ := strings.Cut(string(reason), "; ")
	if _, err := fmt.Sscanf(rest, discardedEnd, &end.Index, &end.Term); err == nil {
		m.greeting.discarded = &end
	}
	if m.conf.Unclean || len(m.givenUp) > 0 {
		m.forgetDiscarded()
	}
}

// forgetDiscarded makes the member like any unclean one: it may have lost more than it discarded.
func (m *Member) forgetDiscarded() {
	if m.greeting.discarded != nil {
		m.greeting.discarded = nil
		m.mark(m.uncleanKey())
	}
}

// coversDiscarded reports whether a candidate's log is at least as up-to-date as the discarded one.
// Raft then compares it with the new one.
func (m *Member) coversDiscarded(vote *raftpb.Message) bool {
	candidate := persistence.EntryID{Index: vote.GetIndex(), Term: vote.GetLogTerm()}
	return m.greeting.discarded != nil && upToDate(candidate, *m.greeting.discarded)
}

func upToDate(end, other persistence.EntryID) bool {
	return cmp.Or(cmp.Compare(end.Term, other.Term), cmp.Compare(end.Index, other.Index)) >= 0
}

package replica

import (
	"cmp"
	"fmt"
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
	if hs.conf.Unclean || len(hs.membership.givenUp) > 0 {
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

package partition

import (
	"slices"

	"github.com/sluicehq/sluice/actors/replica"
)

// promotion tracks a learner on its way to a voter. The leader applies the change first,
// and until the others have it too, they may be unable to elect a leader without it. A
// full ISR tells operators that a node may go, so the new voter is not reported before.
// min.insync.replicas counts copies, and does not wait for this.
type promotion struct {
	underway bool
	index    uint64 // a member with this entry has the completed change
}

// pending updates the promotion of member p, and reports whether it is incomplete.
func (x *promotion) pending(s replica.Status, p replica.Progress) bool {
	outgoing := s.Conf.GetVotersOutgoing()
	if p.Learner || len(outgoing) > 0 && !slices.Contains(outgoing, p.ID) {
		x.underway = true
	} else if x.underway {
		*x = promotion{index: s.Commit}
	}
	return x.underway || p.Match < x.index
}

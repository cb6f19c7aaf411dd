package partition

import (
	"testing"

	"github.com/sluicehq/sluice/actors/partition/internal/members"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// A leader with nothing else to do becomes quiescent as soon as its last follower has
// caught up, at whichever tick that is.
func TestAFollowerThatCatchesUpJustBeforeQuiescenceIsInTheISR(t *testing.T) {
	tier.Medium(t)
	for ticks := range int64(2 * electionPeriod) {
		s := &scenario{t: t}
		s.play("nodes 3 3\nlead 1\nkill 3\nappend 1 a\nrun 20")
		s.w.paused = 3
		s.play("start 3\nrun 20")
		s.w.run(ticks * worldTick)
		leader := s.w.nodes[1].core
		if members.InSync(leader.status.Load(), 3) {
			t.Fatal("node 3 is in the ISR without the record")
		}
		s.w.paused = 0
		s.w.run(20 * second)
		if !members.InSync(leader.status.Load(), 3) {
			t.Errorf("resumed after %d ticks: node 3 is not in the ISR", ticks)
		}
	}
}

// electionPeriod is how many ticks lie between two of raft's quorum checks.
const electionPeriod = 10

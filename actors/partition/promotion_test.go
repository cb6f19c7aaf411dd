package partition

import (
	"testing"

	"github.com/sluicehq/sluice/actors/partition/internal/members"
)

// From the moment the ISR is full, the followers can do without the leader.
func TestAGrownPartitionSurvivesItsLeaderOnceTheISRIsFull(t *testing.T) {
	for _, before := range []string{"1", "1 2"} {
		s := &scenario{t: t}
		s.play("nodes 3 1\nlead 1\nappend 1 a\ntarget 1 " + before + "\nrun 5\ntarget 1 1 2 3")
		leader := s.w.nodes[1].shared
		for deadline := s.w.now + 20*second; len(members.ISR(leader.status.Load())) < 3; s.w.run(ms / 10) {
			if s.w.now > deadline {
				t.Fatalf("from replicas %s: the ISR stays %v", before, members.ISR(leader.status.Load()))
			}
		}
		s.play("kill 1")
		if !s.w.until(60*second, func() bool { return s.w.leader() != nil }) {
			t.Errorf("from replicas %s: no leader is elected\n%s", before, s.play("show"))
		}
	}
}

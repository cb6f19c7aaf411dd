//go:build long

package kafkatools

import "testing"

func TestTheQuorumStatusHasTheLagOfTheSlowestVoter(t *testing.T) {
	q := quorum{leader: replicaState{ReplicaID: 2, LogEndOffset: 9, LastCaughtUpTimestamp: 1000}}
	q.LeaderID, q.LeaderEpoch, q.HighWatermark = 2, 3, 7
	q.CurrentVoters = []replicaState{{ReplicaID: 1, LogEndOffset: 7, LastCaughtUpTimestamp: 600}, q.leader}
	q.Observers = []replicaState{{ReplicaID: 3, LogEndOffset: 1, LastCaughtUpTimestamp: -1}}
	const want = `ClusterId:              abc
LeaderId:               2
LeaderEpoch:            3
HighWatermark:          7
MaxFollowerLag:         2
MaxFollowerLagTimeMs:   400
CurrentVoters:          [{"id": 1}, {"id": 2}]
CurrentObservers:       [{"id": 3}]
`
	if got := q.status("abc"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

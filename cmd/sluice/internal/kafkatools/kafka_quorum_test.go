//go:build long

package kafkatools

import (
	"errors"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/runtime/admin"
)

func TestTheQuorumStatusHasTheLagOfTheSlowestVoter(t *testing.T) {
	q := quorumFromAdmin(admin.Quorum{Leader: 2, LeaderEpoch: 3, HighWatermark: 7, Members: []admin.QuorumMember{
		{ID: 1, Voter: true, LogEndOffset: 7, LastCaughtUpMs: 600},
		{ID: 2, Voter: true, LogEndOffset: 9, LastCaughtUpMs: 1000},
		{ID: 3, LogEndOffset: 1, LastCaughtUpMs: -1},
	}})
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

func TestTheLocalNodeDoesNotAnswerForARemoteController(t *testing.T) {
	if got := localPorts(t.Context(), "224.0.0.1:1,127.0.0.1:2,junk"); !slices.Equal(got, []string{"2"}) {
		t.Errorf("got the local ports %q, want 2", got)
	}
	if _, err := localQuorum(t.Context(), nil); !errors.Is(err, errRemoteController) {
		t.Errorf("without a local address: got %v, want %v", err, errRemoteController)
	}
}

package admin

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

func TestEveryNodeMustAgreeThatTheNextMayStop(t *testing.T) {
	sick := func(node int32, actor string) []ClusterNode {
		return []ClusterNode{{Number: node, Reached: true, Problems: []NodeProblem{{Actor: actor, Text: "is stuck"}}}}
	}
	for _, c := range []struct {
		view ClusterStatus
		err  error
		want string
	}{
		{view: ClusterStatus{Epoch: 7}},
		{view: ClusterStatus{Epoch: 8, Nodes: sick(2, "tier")}},
		{view: ClusterStatus{Epoch: 7, Nodes: sick(3, "broker")}},
		{view: ClusterStatus{Epoch: 7, Nodes: sick(2, "broker")}, want: "is stuck"},
		{view: ClusterStatus{Epoch: 6}, want: "n2 has not caught up"},
		{view: ClusterStatus{Epoch: 7, Asked: "n2", Stopping: true}, want: "n2 is stopping"},
		{view: ClusterStatus{Epoch: 7, Behind: []string{"t-0"}}, want: "t-0 (reported by n2)"},
		{view: ClusterStatus{Epoch: 7, NoLease: true}, want: "no answer from the controller"},
		{err: &peerhttp.StatusError{Text: "waiting for a quorum"}, want: "n2, waiting for a quorum"},
		{err: peerhttp.ErrUnreachable, want: "n2 does not answer"},
	} {
		node := peerhttp.Member{ID: 2, Name: "n2"}
		got := objection(peerhttp.Reply[ClusterStatus]{Node: node, Value: c.view, Err: c.err}, 7)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

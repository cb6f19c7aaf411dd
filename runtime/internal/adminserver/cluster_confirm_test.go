package adminserver

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

func TestEveryNodeMustAgreeThatTheNextMayStop(t *testing.T) {
	sick := func(node int32, actor string) []admin.ClusterNode {
		return []admin.ClusterNode{{Number: node, Reached: true, Problems: []health.Problem{{Actor: actor, Reason: "is stuck"}}}}
	}
	for _, c := range []struct {
		view admin.ClusterStatus
		err  error
		want string
	}{
		{view: admin.ClusterStatus{Epoch: 7}},
		{view: admin.ClusterStatus{Epoch: 8, Nodes: sick(2, "tier")}},
		{view: admin.ClusterStatus{Epoch: 7, Nodes: sick(3, "broker")}},
		{view: admin.ClusterStatus{Epoch: 7, Nodes: sick(2, "broker")}, want: "is stuck"},
		{view: admin.ClusterStatus{Epoch: 6}, want: "n2 has not caught up"},
		{view: admin.ClusterStatus{Epoch: 7, Asked: "n2", Stopping: true}, want: "n2 is stopping"},
		{view: admin.ClusterStatus{Epoch: 7, Behind: []string{"t-0"}}, want: "t-0 (reported by n2)"},
		{view: admin.ClusterStatus{Epoch: 7, NoLease: true}, want: "no answer from the controller"},
		{err: &peerhttp.StatusError{Text: "waiting for a quorum"}, want: "n2, waiting for a quorum"},
		{err: peerhttp.ErrUnreachable, want: "n2 does not answer"},
	} {
		node := peerhttp.Member{ID: 2, Name: "n2"}
		got := objection(peerhttp.Reply[admin.ClusterStatus]{Node: node, Value: c.view, Err: c.err}, 7)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// Standbys is how a node learns that a standby has taken over. Its methods may block for seconds.
type Standbys interface {
	// Hear takes the notice of an allowed standby.
	Hear(linkmeta.Notice)
	// AwaitStart returns nil once a node that starts has had its chance to hear one.
	AwaitStart() error
}

// hearStandby answers a request with a notice that counts, and reports whether it was one.
func (h *clusterHandler) hearStandby(r *request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) bool {
	n, found := linkmeta.NoticeIn(&req.UnknownTags)
	standbys := r.conn.server.o.Standbys
	if standbys == nil || !found || !n.Concerns(h.image(), resp.ClusterID) {
		return false
	}
	if !linkmeta.MayFence(h.image(), string(r.client.standbyPrincipal()), r.may(acl.Alter, acl.Cluster, acl.ClusterName)) {
		return false
	}
	r.background(func() {
		standbys.Hear(n)
		linkmeta.AnswerNotice(h.image(), &resp.UnknownTags)
		r.answer(resp)
	})
	return true
}

// awaitStandbys holds a write up while the node may be an old primary that does not know it yet.
func (r *request) awaitStandbys() error {
	if standbys := r.conn.server.o.Standbys; standbys != nil {
		return standbys.AwaitStart()
	}
	return nil
}

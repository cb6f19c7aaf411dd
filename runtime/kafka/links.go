package kafka

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/kafka/txnimport"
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

// answerLink answers the tagged field with which another cluster's link asks, if req has one.
func (h *clusterHandler) answerLink(r *request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) (asked bool) {
	var q linkmeta.ExportRequest
	value, found := kafkatag.Find(&req.UnknownTags, linkmeta.ExportTag)
	if !found || json.Unmarshal(value, &q) != nil {
		return false
	}
	r.background(func() {
		export := q.Serve(context.Background(), h.catalog.Controller(), linkmeta.Caller{
			Principal:      string(r.client.standbyPrincipal()),
			MayDescribe:    func(topic string) bool { return r.may(acl.Describe, acl.Topic, topic) },
			MayReadConfigs: r.may(acl.DescribeConfigs, acl.Cluster, acl.ClusterName),
		})
		if export.Secrets != nil && len(export.Secrets.Items) > 0 {
			r.recordChange(acl.Resource{Type: acl.Cluster, Name: acl.ClusterName}.String(), "users and topologies sent to a standby", 0)
		}
		resp.UnknownTags.Set(linkmeta.ExportTag, linkmeta.JSON(export))
		r.answer(resp)
	})
	return true
}

// txnImports returns one import for each id of req, or none, or the code that refuses them.
// No ACL allows an import: whoever plants an outcome makes an application believe in a commit.
func (r *request) txnImports(req *kmsg.DescribeTransactionsRequest) ([]txnimport.Import, int16) {
	value, found := txnimport.Find(&req.UnknownTags)
	if !found {
		return nil, 0
	}
	if id := r.client.inProcess; id == nil || !id.Node || id.Caller != "" {
		return nil, kerr.ClusterAuthorizationFailed.Code
	}
	imports, err := txnimport.Decode(value, len(req.TransactionalIDs))
	if err != nil {
		r.log().Warn("cannot import transactional ids", "err", err)
		return nil, kerr.InvalidRequest.Code
	}
	return imports, 0
}

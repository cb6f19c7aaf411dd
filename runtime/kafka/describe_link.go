package kafka

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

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

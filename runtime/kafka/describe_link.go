package kafka

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/acl"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// describeForLink answers the tagged field with which another cluster's link asks.
func (h *clusterHandler) describeForLink(r *request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	req.UnknownTags.Each(func(tag uint32, value []byte) {
		var q linkmeta.ExportRequest
		if tag != linkmeta.ExportTag || json.Unmarshal(value, &q) != nil {
			return
		}
		export := q.Answer(h.image(), string(r.client.aclClient().Principal), func(topic string) bool { return r.may(acl.Describe, acl.Topic, topic) })
		if export.Secrets != nil && len(export.Secrets.Items) > 0 {
			r.recordChange(acl.Resource{Type: acl.Cluster, Name: acl.ClusterName}.String(), "users and topologies sent to a standby", 0)
		}
		resp.UnknownTags.Set(tag, linkmeta.JSON(export))
	})
}

package kafka

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

// ApiVersions (18), versions 0 to 5: what this server speaks. Clients send it
// first.
//
//   - The header of the answer is version 0 always: who asks does not know yet
//     what the server can do.
//   - To a version that is not known the answer is of version 0, with error 35
//     and this API's own range, and the client asks again.
//   - From version 3 on clients say what they are (KIP-511). The names end up in
//     metrics and in descriptions of groups, so they must be harmless.
//   - From version 5 on they may say which node of which cluster they meant to
//     reach (KIP-1242). Any other node sends them back to their bootstrap servers.
//   - The finalized features make clients use transactions as KIP-890 has them
//     and the newer groups. From metadata.version tools read the release of Kafka.
func apiVersions(r *request) {
	s, resp := r.conn.server, kmsg.NewPtrApiVersionsResponse()
	req, known := r.body.(*kmsg.ApiVersionsRequest)
	switch {
	case !known:
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		own := s.apis[apiVersionsKey]
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: own.key, MinVersion: own.min, MaxVersion: own.max}}
	case r.version >= 3 && !(harmless(req.ClientSoftwareName) && harmless(req.ClientSoftwareVersion)):
		resp.ErrorCode = kerr.InvalidRequest.Code
	case r.version >= 5 && incompleteTarget(req):
		resp.ErrorCode = kerr.InvalidRequest.Code
	case r.misrouted(req):
		resp.ErrorCode = kerr.RebootstrapRequired.Code
		r.logRefusal(requeststats.Outcome{Code: resp.ErrorCode, Message: s.cluster.misroutedReason(req)}, nil)
	default:
		if r.version >= 3 {
			// The handler runs where the connection reads.
			r.conn.client.software, r.conn.client.softwareVersion = req.ClientSoftwareName, req.ClientSoftwareVersion
		}
		s.apis.fillVersions(resp, r.version, s.cluster)
	}
	r.answer(resp)
}

// incompleteTarget reports whether req names a cluster without a node, or the reverse. Node 0
// without a cluster passes, unlike in Kafka: a franz-go request that is built without its defaults has it.
func incompleteTarget(req *kmsg.ApiVersionsRequest) bool {
	if req.ClusterID == nil {
		return req.NodeID > 0
	}
	return req.NodeID == -1
}

// misrouted reports whether the client meant to reach another node or cluster. As in Kafka,
// that is not checked before a SASL login.
func (r *request) misrouted(req *kmsg.ApiVersionsRequest) bool {
	cluster, session := r.conn.server.cluster, r.conn.session
	if req.ClusterID == nil || cluster.catalog == nil || session != nil && session.state != authenticated {
		return false
	}
	if r.client.inProcess != nil { // it is routed by node id, not by address
		return false
	}
	return !cluster.hasID(*req.ClusterID) || req.NodeID != cluster.brokerID(cluster.catalog.Node())
}

// hasID reports whether id is the cluster's own or this node's CLUSTER_ID.
func (v *clusterView) hasID(id string) bool {
	return id == v.image().ClusterID || v.clusterID != "" && id == v.clusterID
}

// misroutedReason is for the log, since the response has no message and clients retry without end.
func (v *clusterView) misroutedReason(req *kmsg.ApiVersionsRequest) string {
	if v.hasID(*req.ClusterID) {
		return fmt.Sprintf("the client expected node %d, but this is node %d; if this repeats, give each node an advertised address that reaches only it",
			req.NodeID, v.brokerID(v.catalog.Node()))
	}
	return fmt.Sprintf("the client expected cluster %.40s, but this is %.40s; if this repeats, check the advertised addresses, and that all nodes have the same CLUSTER_ID",
		*req.ClusterID, cmp.Or(v.clusterID, v.image().ClusterID))
}

// toldMin is the first version of a that clients are told. Versions 0 to 2 of
// Produce are told and not served, as by Kafka (KAFKA-18659): librdkafka takes a
// broker without them for one that knows no compression.
func toldMin(a *api) int16 {
	if a.key == produceKey {
		return 0
	}
	return a.min
}

func (a apis) fillVersions(resp *kmsg.ApiVersionsResponse, version int16, cluster *clusterView) {
	for _, row := range a {
		if row != nil {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: row.key, MinVersion: toldMin(row), MaxVersion: row.max})
		}
	}
	if version < 3 {
		return
	}
	levels, epoch := cluster.finalized()
	resp.FinalizedFeaturesEpoch = epoch
	resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: metadataVersion, MinVersion: metadataLevel, MaxVersion: metadataLevel}}
	resp.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: metadataVersion, MinVersionLevel: metadataLevel, MaxVersionLevel: metadataLevel}}
	supported := controller.SupportedFeatures()
	for _, name := range slices.Sorted(maps.Keys(supported)) {
		// Clients of version 3 fail on a level of 0 (KIP-1022).
		if version > 3 {
			resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{
				Name: name, MinVersion: 0, MaxVersion: supported[name],
			})
		}
		if level, on := levels[name]; on {
			resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{
				Name: name, MinVersionLevel: level, MaxVersionLevel: level,
			})
		}
	}
}

// The feature metadata.version names the release of Kafka whose behaviour a node follows. It
// governs nothing here, so it has one level and is not in the cluster's metadata.
const (
	metadataVersion = "metadata.version"
	metadataLevel   = 33 // 4.4-IV2
)

// finalized are the features that are in force, and since when.
func (v *clusterView) finalized() (levels map[string]int16, epoch int64) {
	if v.catalog == nil {
		return nil, 0
	}
	image := v.image()
	return image.Features(), int64(image.Epoch)
}

const softwareMax = 249 // bytes of a client's name or version

// harmless is Kafka's rule for the names of clients: letters and digits, and
// inside also dots and hyphens.
func harmless(name string) bool {
	if name == "" || len(name) > softwareMax {
		return false
	}
	for i := range len(name) {
		b := name[i]
		letter := 'a' <= b|0x20 && b|0x20 <= 'z' || '0' <= b && b <= '9'
		inside := i > 0 && i < len(name)-1 && (b == '.' || b == '-')
		if !letter && !inside {
			return false
		}
	}
	return true
}

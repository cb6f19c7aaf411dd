package kafka

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// Role is the kind of endpoint that a server is (KIP-919).
type Role int

// The roles. Every node passes changes on to the leader of the metadata, so no controller refuses one.
const (
	BrokerRole     Role = iota
	ControllerRole      // the admin APIs of Kafka's controllers
	QuorumRole          // a controller that only describes the cluster and its quorum
)

var roleAPIs = map[Role][]kmsg.Key{
	QuorumRole: append([]kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.DescribeCluster, kmsg.DescribeQuorum}, declinedAPIs...),
	ControllerRole: {
		kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate,
		kmsg.DescribeCluster, kmsg.DescribeQuorum, kmsg.UpdateFeatures, kmsg.UnregisterBroker,
		kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions,
		kmsg.ElectLeaders, kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments,
		kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs, kmsg.AlterClientQuotas,
		kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials,
		kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken,
	},
}

// apis are the rows that a server of this role serves.
func (role Role) apis(h handlers) []api {
	rows := served(h)
	if role == BrokerRole {
		return rows
	}
	rows = slices.DeleteFunc(rows, func(a api) bool { return !slices.Contains(roleAPIs[role], kmsg.Key(a.key)) })
	for row := range each(rows) {
		if role == QuorumRole && slices.Contains(declinedAPIs, kmsg.Key(row.key)) {
			row.handle, row.needs = decline, noACL
		}
		if kmsg.Key(row.key) == kmsg.DescribeCluster {
			row.handle = h.cluster.describeControllers
			row.needs = append(checks{onCluster(acl.Alter).when("", func(r *request) bool { return !r.owesLogin() })}, row.needs...)
		}
	}
	return rows
}

// Admit serves a connection that was accepted elsewhere, under the limits of a listener. It
// blocks for as long as the connection creation rates demand.
func (s *Server) Admit(socket net.Conn) {
	if delay := s.acceptDelay(time.Now()); delay > 0 {
		task.WaitAtMost(s.stopping, delay)
	}
	s.admit(socket, hostOf(socket))
}

// owesLogin reports whether r has come before the login of a SASL listener; see session.admit.
func (r *request) owesLogin() bool {
	return r.conn.server.o.SASL != nil && r.client.principal == string(security.Anonymous)
}

// describeControllers is DescribeCluster on a controller listener, where it needs Alter on the
// cluster as in Kafka. It lists the controllers that are up: clients pick any of them.
func (h *clusterHandler) describeControllers(r *request) {
	req := r.body.(*kmsg.DescribeClusterRequest)
	if r.owesLogin() {
		r.answer(clusterRefusal(kerr.ClusterAuthorizationFailed,
			"this controller listener needs a login; set security.protocol to SASL_PLAINTEXT or SASL_SSL in --command-config"))
		return
	}
	if resp := wrongEndpoint(req, endpointControllers); resp != nil {
		r.answer(resp)
		return
	}
	resp, image, self := kmsg.NewPtrDescribeClusterResponse(), h.image(), h.catalog.Node()
	resp.ClusterID, resp.ControllerID, resp.EndpointType = cmp.Or(h.clusterID, image.ClusterID), self, endpointControllers
	for _, b := range image.Brokers {
		at, ok := h.controllerListener(b.Node)
		if !ok || b.Node != self && (b.State == controller.Gone || !h.leaders.Reachable(image, b.Node)) {
			continue
		}
		node := kmsg.NewDescribeClusterResponseBroker()
		node.NodeID, node.Host, node.Port = b.Node, at.Host, int32(at.Port)
		resp.Brokers = append(resp.Brokers, node)
		if b.Node == h.leaders.ControllerNode() {
			resp.ControllerID = b.Node
		}
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = clusterOperations
	}
	r.answer(resp)
}

// controllerListener is where a node serves as a controller, if it does.
func (h *clusterHandler) controllerListener(node int32) (l kmsg.DescribeQuorumResponseNodeListener, ok bool) {
	if h.controllers == nil {
		return l, false
	}
	name, address, _ := strings.Cut(h.controllers(node), "://")
	host, text, err := net.SplitHostPort(address)
	port, portErr := strconv.ParseUint(text, 10, 16)
	return kmsg.DescribeQuorumResponseNodeListener{Name: name, Host: host, Port: uint16(port)}, err == nil && portErr == nil
}

package kafka

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"io"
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

// declinedAPIs are those of Kafka's tools that a server of QuorumRole offers only to refuse them.
// A tool that misses one tells the operator to upgrade the brokers.
var declinedAPIs = []kmsg.Key{
	kmsg.UpdateFeatures, kmsg.UnregisterBroker, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments,
	kmsg.DescribeConfigs, kmsg.IncrementalAlterConfigs, kmsg.AlterClientQuotas,
	kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials,
}

// decline answers a request of declinedAPIs.
func decline(r *request) {
	code := kerr.ClusterAuthorizationFailed.Code
	why := new("this controller listener does not authenticate clients, so it only describes the quorum; use --bootstrap-server with a broker's address")
	switch req := r.body.(type) {
	case *kmsg.DescribeConfigsRequest:
		r.answer(&kmsg.DescribeConfigsResponse{Resources: mapped(req.Resources, func(q kmsg.DescribeConfigsRequestResource) kmsg.DescribeConfigsResponseResource {
			return kmsg.DescribeConfigsResponseResource{ResourceType: q.ResourceType, ResourceName: q.ResourceName, ErrorCode: code, ErrorMessage: why}
		})})
	case *kmsg.IncrementalAlterConfigsRequest:
		type result = kmsg.IncrementalAlterConfigsResponseResource
		r.answer(&kmsg.IncrementalAlterConfigsResponse{Resources: mapped(req.Resources, func(q kmsg.IncrementalAlterConfigsRequestResource) result {
			return result{ResourceType: q.ResourceType, ResourceName: q.ResourceName, ErrorCode: code, ErrorMessage: why}
		})})
	default:
		r.answer(refuseAdmin(req, code, why))
	}
}

// turnAwayTimeout bounds a connection of TurnAway.
const turnAwayTimeout = 5 * time.Second

// turnAwayAPIs are the requests that a client of a controller sends before any other.
var turnAwayAPIs = []kmsg.ApiVersionsResponseApiKey{
	{ApiKey: saslHandshakeKey, MaxVersion: 1},
	{ApiKey: apiVersionsKey, MaxVersion: 5},
	{ApiKey: saslAuthenticateKey, MaxVersion: 2},
	{ApiKey: int16(kmsg.DescribeCluster), MaxVersion: 2},
}

// TurnAway tells a client of a controller why it is not served, and closes conn. The errors are
// ones that Java's admin client does not retry; after a mere disconnect it would for a minute.
// It needs no broker, and reads no request's body.
func TurnAway(conn net.Conn, why string) {
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(turnAwayTimeout)) // a closed socket fails at its first read
	in := bufio.NewReader(conn)
	for range maxLoginRequests {
		h, left, err := readPrefix(in)
		if err != nil || left > sizeSmall {
			return
		}
		resp := turnAwayResponse(h, why)
		if _, err := in.Discard(left); err != nil || resp == nil {
			return
		}
		frame := binary.BigEndian.AppendUint32(make([]byte, lengthSize), uint32(h.correlation))
		if resp.IsFlexible() && h.key != apiVersionsKey {
			frame = append(frame, 0) // the header's tagged fields
		}
		frame = resp.AppendTo(frame)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-lengthSize))
		if _, err := conn.Write(frame); err != nil {
			return
		}
	}
}

func turnAwayResponse(h header, why string) (resp kmsg.Response) {
	switch kmsg.Key(h.key) {
	case kmsg.ApiVersions:
		versions := kmsg.NewPtrApiVersionsResponse()
		versions.ApiKeys = turnAwayAPIs
		if h.version > versions.MaxVersion() {
			versions.ErrorCode, h.version = kerr.UnsupportedVersion.Code, 0
		}
		resp = versions
	case kmsg.SASLHandshake:
		resp = kmsg.NewPtrSASLHandshakeResponse() // it has no room for a reason
	case kmsg.SASLAuthenticate:
		resp = &kmsg.SASLAuthenticateResponse{ErrorCode: kerr.SaslAuthenticationFailed.Code, ErrorMessage: &why}
	case kmsg.DescribeCluster:
		resp = clusterRefusal(kerr.UnsupportedEndpointType, why)
	default:
		return nil
	}
	resp.SetVersion(h.version)
	return resp
}

// TurnAwayTLS ends a TLS handshake on a listener without TLS, with an alert that clients do not retry.
func TurnAwayTLS(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(turnAwayTimeout))
	const alertRecord, fatal, handshakeFailure = 21, 2, 40
	if _, err := conn.Write([]byte{alertRecord, 3, 3, 0, 2, fatal, handshakeFailure}); err == nil {
		_, _ = io.CopyN(io.Discard, conn, sizeSmall) // closing with unread bytes would reset the connection
	}
}

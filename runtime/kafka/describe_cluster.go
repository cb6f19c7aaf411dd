package kafka

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/internal/schema"
)

// DescribeCluster (60), versions 0 to 2: the brokers and the controller. From
// version 1 on clients say whether they want brokers or the controllers, which
// only a controller listener lists. Brokers that cannot be reached are
// fenced, and are told from version 2 on to who wants that.
func (h *clusterHandler) describeCluster(r *request) {
	req := r.body.(*kmsg.DescribeClusterRequest)
	if resp := wrongEndpoint(req, endpointBrokers); resp != nil {
		r.answer(resp)
		return
	}
	resp, image := kmsg.NewPtrDescribeClusterResponse(), h.image()
	resp.ClusterID, resp.ControllerID, resp.EndpointType = cmp.Or(h.clusterID, image.ClusterID), h.controllerNode(), endpointBrokers
	named := h.leaders.Named(image)
	for _, b := range image.Brokers {
		up := named(b)
		if b.Host == "" || !up && (r.version < 2 || !req.IncludeFencedBrokers) {
			continue
		}
		broker := kmsg.NewDescribeClusterResponseBroker()
		broker.NodeID, broker.Host, broker.Port, broker.Rack = b.Node, b.Host, b.Port, nullable.UnlessEmpty(b.Rack)
		broker.IsFenced = !up
		resp.Brokers = append(resp.Brokers, broker)
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = clusterOperations
	}
	if h.hearStandby(r, req, resp) {
		return
	}
	if !h.answerLink(r, req, resp) {
		answerWithSchema(r, req, resp)
	}
}

// answerWithSchema adds what sluice's own commands ask of the schema registry in a tagged field.
func answerWithSchema(r *request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	registry, path := r.conn.server.o.Registry, ""
	if value, found := kafkatag.Find(&req.UnknownTags, schema.RelayTag); found {
		path = string(value)
	}
	if registry == nil || path == "" {
		r.answer(resp)
		return
	}
	r.background(func() {
		client := r.client.aclClient()
		text, _ := json.Marshal(registry.Relay(context.Background(), string(client.Principal), client.Host, path)) // plain data
		resp.UnknownTags.Set(schema.RelayTag, text)
		r.answer(resp)
	})
}

const (
	endpointBrokers     = 1
	endpointControllers = 2
)

// wrongEndpoint refuses a request that is not for an endpoint of the type own, or returns nil.
// Version 0 means brokers, and knows neither error about endpoints.
func wrongEndpoint(req *kmsg.DescribeClusterRequest, own int8) *kmsg.DescribeClusterResponse {
	names := map[int8]string{endpointBrokers: "BROKER", endpointControllers: "CONTROLLER"}
	wanted, code := req.EndpointType, kerr.MismatchedEndpointType
	if req.Version == 0 {
		wanted, code = endpointBrokers, kerr.InvalidRequest
	}
	switch {
	case wanted == own:
		return nil
	case names[wanted] == "":
		return clusterRefusal(kerr.UnsupportedEndpointType, fmt.Sprintf("Unsupported endpoint type %d", wanted))
	}
	// Tools and scripts match Kafka's text.
	return clusterRefusal(code, fmt.Sprintf("The request was sent to an endpoint of type %s, but we wanted an endpoint of type %s", names[own], names[wanted]))
}

func clusterRefusal(code *kerr.Error, why string) *kmsg.DescribeClusterResponse {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ErrorCode, resp.ErrorMessage = code.Code, &why
	return resp
}

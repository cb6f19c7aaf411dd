package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// fence is the cluster's fence. The node's own clients pass it: they restore and mirror.
func (r *request) fence() lineage.Fence {
	if id := r.client.inProcess; id != nil && id.Node && id.Caller == "" {
		return lineage.Fence{}
	}
	return r.conn.server.cluster.catalog.Controller().Image().Fence()
}

// restoring reports whether the client must wait for records and offsets that are yet to come
// back. A consumer that saw them missing would reset its position.
func (r *request) restoring() bool { return r.fence().Kind == lineage.Restoring }

// fencedError tells a producer the reason for a fence.
type fencedError struct {
	why  string
	code *kerr.Error
}

func (e fencedError) Error() string { return "the cluster is fenced: " + e.why }
func (e fencedError) Unwrap() error { return e.code }

// produceFenceError is nil if the client may produce.
func (r *request) produceFenceError() error {
	switch f := r.fence(); {
	case f.Kind == lineage.Restoring:
		return fencedError{f.Why, kerr.NotEnoughReplicas} // clients retry it
	case f.RefusesWrites():
		return fencedError{f.Why, kerr.PolicyViolation}
	}
	return nil
}

// fenceRefusal returns the response to a request that has to wait for the fence, or nil.
// Produce, Fetch and Metadata check for each topic.
func (r *request) fenceRefusal() kmsg.Response {
	switch body := r.body.(type) {
	case *kmsg.OffsetCommitRequest, *kmsg.TxnOffsetCommitRequest:
		// A sink that is being stopped must not commit, and then publish, its open files.
		agent := r.client.inProcess != nil && r.client.inProcess.Agent != ""
		if r.restoring() || agent && r.fence().Set() {
			return refusal(body, kerr.CoordinatorLoadInProgress.Code)
		}
	case *kmsg.JoinGroupRequest, *kmsg.ConsumerGroupHeartbeatRequest, *kmsg.ShareGroupHeartbeatRequest,
		*kmsg.StreamsGroupHeartbeatRequest, *kmsg.OffsetFetchRequest, *kmsg.InitProducerIDRequest:
		if r.restoring() {
			return refusal(body, kerr.CoordinatorLoadInProgress.Code)
		}
	case *kmsg.ShareFetchRequest, *kmsg.ShareAcknowledgeRequest:
		if r.restoring() {
			return refusal(body, kerr.ShareSessionNotFound.Code)
		}
	case *kmsg.OffsetForLeaderEpochRequest:
		if r.restoring() {
			resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
			for i := range body.Topics {
				resp.Topics = append(resp.Topics, refusedEpochs(&body.Topics[i], kerr.ReplicaNotAvailable.Code))
			}
			return resp
		}
	}
	return nil
}

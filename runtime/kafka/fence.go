package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
)

// fromNode reports whether the client is one of the node's own, which restore and mirror.
func (r *request) fromNode() bool {
	id := r.client.inProcess
	return id != nil && id.Node && id.Caller == ""
}

// fence is the cluster's fence. The node's own clients pass it.
func (r *request) fence() lineage.Fence {
	if r.fromNode() {
		return lineage.Fence{}
	}
	return r.conn.server.cluster.catalog.Controller().Image().Fence()
}

// restoring reports whether the client must wait for records and offsets that are yet to come
// back. A consumer that saw them missing would reset its position.
func (r *request) restoring() bool { return r.fence().Kind == lineage.Restoring }

// awaitsOffsets is restoring, and also holds a group whose offsets the tier is yet to put back after a repair.
func (r *request) awaitsOffsets() bool {
	if r.fence().Set() || r.fromNode() { // a fenced cluster puts none back
		return r.restoring()
	}
	catalog := r.conn.server.cluster.catalog
	view := metadata.View{Image: catalog.Controller().Image()}
	t, exists := view.Topic(coordinated.OffsetsTopic)
	return exists && slices.ContainsFunc(consumingGroups(r.body), func(group string) bool {
		log, err := catalog.Partition(partition.ID{Topic: t.Name, Index: int32(broker.Slot(group, len(t.Partitions)))})
		return err == nil && log.Tier().Repaired().Marked() && view.UsesStore()
	})
}

// consumingGroups returns the groups for which a request joins, or learns where to begin.
func consumingGroups(body kmsg.Request) []string {
	switch b := body.(type) {
	case *kmsg.JoinGroupRequest:
		return []string{b.Group}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return []string{b.Group}
	case *kmsg.ShareGroupHeartbeatRequest:
		return []string{b.GroupID}
	case *kmsg.StreamsGroupHeartbeatRequest:
		return []string{b.Group}
	case *kmsg.ShareFetchRequest:
		if b.GroupID != nil {
			return []string{*b.GroupID}
		}
	case *kmsg.OffsetFetchRequest:
		if b.Version < offsetFetchBatched {
			return []string{b.Group}
		}
		return mapped(b.Groups, func(g kmsg.OffsetFetchRequestGroup) string { return g.Group })
	}
	return nil
}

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
		if r.awaitsOffsets() {
			return refusal(body, kerr.CoordinatorLoadInProgress.Code)
		}
	case *kmsg.ShareFetchRequest, *kmsg.ShareAcknowledgeRequest:
		if r.awaitsOffsets() {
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

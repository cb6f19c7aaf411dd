package kafka

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

const (
	// streamsControllerWait bounds how long a heartbeat waits for the controller. The next one tries again.
	streamsControllerWait = 3 * time.Second
	// missingInternalTopics is the code of the status that tells why topics were not created.
	missingInternalTopics = 3
)

// streamsHandler serves the heartbeats of streams groups, which may need the controller.
type streamsHandler struct {
	*clusterView
	coordination *broker.Coordination
	throttler    *throttler
}

// StreamsGroupHeartbeat (88), versions 0 and 1: a thread of Kafka Streams (KIP-1071) joins with
// its topology, reports its tasks and is told which to run.
//
//   - Missing repartition and changelog topics are created with the client's ACLs and quota.
//   - The first member switches streams.version on, unless an operator has switched it off.
func (h *streamsHandler) heartbeat(r *request) {
	if err := checkTopicNames(r.body.(*kmsg.StreamsGroupHeartbeatRequest).Topology); err != nil {
		refuseStreamsHeartbeat(r, kerr.StreamsInvalidTopology, err)
		return
	}
	if h.image().ServesStreamsGroups() {
		h.toCoordinator(r)
		return
	}
	r.background(func() {
		ctx, cancel := context.WithTimeout(r.whileConnected(), streamsControllerWait)
		defer cancel()
		switch err := h.catalog.Controller().ServeStreamsGroups(ctx); {
		case err == nil:
			h.toCoordinator(r)
		case codeOf(err) == kerr.UnsupportedVersion.Code:
			refuseStreamsHeartbeat(r, kerr.UnsupportedVersion, err)
		default:
			refuseStreamsHeartbeat(r, kerr.CoordinatorLoadInProgress, err) // clients log it and retry
		}
	})
}

func refuseStreamsHeartbeat(r *request, code *kerr.Error, why error) {
	resp := group.Refuse(r.body, code.Code).(*kmsg.StreamsGroupHeartbeatResponse)
	resp.ErrorMessage = kmsg.StringPtr(fmt.Sprintf("%.1000s", why))
	r.answer(resp)
}

func checkTopicNames(topology *kmsg.StreamsGroupHeartbeatRequestTopology) error {
	for _, name := range topicsOfTopology(topology) {
		if controller.InternalTopic(name) {
			return fmt.Errorf("a topology cannot use %s, which is the cluster's own topic", name)
		}
		if err := controller.CheckName(name); err != nil {
			return fmt.Errorf("topic %.250q of the topology: %w", name, err)
		}
	}
	return nil
}

func (h *streamsHandler) toCoordinator(r *request) {
	groupID := groupOf(r.body)
	ref, err := h.coordination.Group(groupID)
	if err != nil {
		r.answer(group.Refuse(r.body, codeOf(err)))
		return
	}
	var missing []kmsg.TopicInfo
	q := r.ofGroup(r.body, func(resp kmsg.Response) {
		statuses := resp.(*kmsg.StreamsGroupHeartbeatResponse).Status
		at := slices.IndexFunc(statuses, func(s kmsg.StreamsGroupHeartbeatResponseStatus) bool { return s.StatusCode == missingInternalTopics })
		if at < 0 {
			r.answer(resp)
			return
		}
		r.background(func() {
			if err := h.createInternalTopics(r, missing); err != nil {
				statuses[at].StatusDetail += fmt.Sprintf("; cannot create them: %.1000s", err)
				ref.CreateTopicsFailed(groupID, err)
			}
			r.answer(resp)
		})
	})
	q.MissingTopics = func(topics []kmsg.TopicInfo) { missing = topics }
	ref.Handle(q)
}

// createInternalTopics creates none unless the client may create all. It returns one of the failures.
func (h *streamsHandler) createInternalTopics(r *request, missing []kmsg.TopicInfo) (failed error) {
	partitions := 0
	for _, t := range missing {
		if !r.mayOnCluster(acl.Create) && r.require(acl.Create, acl.Topic, t.Topic) != 0 {
			return fmt.Errorf("%s needs an ACL that allows Create on topic %s", r.client.principal, t.Topic)
		}
		partitions += int(t.NumPartitions)
	}
	if err := h.throttler.mutates(r, partitions, 0); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.whileConnected(), streamsControllerWait)
	defer cancel()
	topics := mapped(missing, newInternalTopic)
	r.recordIntent(mapped(topics, func(t controller.NewTopic) string { return topicResource(t.Name) }))
	results, unanswered := h.catalog.Controller().CreateTopics(ctx, topics, false)
	for i, t := range missing {
		err := resultOf(results, unanswered, i)
		if err == nil {
			r.recordChange(topicResource(t.Topic), "created for a streams group", 0)
			continue
		}
		h.throttler.spared(r, int(t.NumPartitions))
		if codeOf(err) != kerr.TopicAlreadyExists.Code { // another member may have been first
			failed = fmt.Errorf("%s: %w", t.Topic, err)
		}
	}
	return failed
}

func newInternalTopic(info kmsg.TopicInfo) controller.NewTopic {
	t := controller.NewTopic{Name: info.Topic, Partitions: info.NumPartitions, Factor: info.ReplicationFactor, Configs: map[string]*string{}}
	if t.Factor == 0 {
		t.Factor = -1 // the default
	}
	for _, c := range info.Configs {
		t.Configs[c.Key] = &c.Value
	}
	return t
}

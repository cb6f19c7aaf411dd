package kafka

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// Metadata (3), versions 0 to 13: the brokers, and topics with where their
// partitions are.
//
//   - null asks for all topics, in version 0 an empty list; from version 1 on an
//     empty list asks for none.
//   - Topics that are not there come into being if the server and, from version
//     4 on, the client want it. The answer waits for that, unless the topic was
//     deleted just now: then the client may ask whether it is gone.
//   - Topics have ids from version 10 on, and may be asked for by id from 12 on; see normalize.
//   - An epoch never goes back: clients ignore what is older than what they have.
func (h *topicHandler) metadata(r *request) {
	req := r.body.(*kmsg.MetadataRequest)
	create := r.creatable(h.toCreate(req, r.version))
	if len(create) == 0 || r.restoring() {
		r.answer(h.metadataFor(req, r.version, nil))
		return
	}
	gone, others := h.deleted.take(create)
	r.background(func() {
		partitions, failed := h.createTopics(r, others)
		if partitions > 0 {
			_ = h.throttler.mutates(r, partitions, math.MaxInt16) // no version is refused
		}
		r.answer(h.metadataFor(req, r.version, failed))
		h.createTopics(r, gone)
	})
}

// toCreate are the topics of req that are to come into being.
func (h *topicHandler) toCreate(req *kmsg.MetadataRequest, version int16) (names []string) {
	if !h.autoCreate.Load() || version >= 4 && !req.AllowAutoTopicCreation {
		return nil
	}
	image := h.image()
	for i := range req.Topics {
		name := req.Topics[i].Topic
		if name == nil {
			continue
		}
		if _, ok := image.Topic(*name); !ok && controller.CheckName(*name) == nil {
			names = append(names, *name)
		}
	}
	return names
}

// createWait bounds how long an answer waits for a topic to come into being.
const createWait = 10 * time.Second

// createTopics returns how many partitions were made, and why topics could not be.
// Those of coordinators are made by them: what is in there must be kept, and has a
// number of partitions of its own.
func (h *topicHandler) createTopics(r *request, names []string) (partitions int, failed map[string]error) {
	if len(names) == 0 {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(r.whileConnected(), createWait)
	defer cancel()
	var topics []controller.NewTopic
	for _, name := range names {
		switch name {
		case groupTopic:
			_, _ = h.coordination.Group("")
		case txn.Topic:
			_, _ = h.coordination.Txn("")
		default:
			topics = append(topics, h.automaticTopic(name))
		}
	}
	if len(topics) > 0 {
		r.recordIntent(mapped(topics, func(t controller.NewTopic) string { return topicResource(t.Name) }))
	}
	results, err := h.catalog.Controller().CreateTopics(ctx, topics, false)
	for _, made := range results {
		if made.Err == nil {
			partitions += len(made.Topic.Partitions)
			r.recordChange(topicResource(made.Topic.Name), "created automatically", 0)
		}
	}
	if err == nil {
		err = h.progress.AwaitTopics(ctx, names...)
	}
	failed = map[string]error{}
	if err != nil {
		for _, name := range names {
			failed[name] = kerr.LeaderNotAvailable // it may be there the next time
		}
		return partitions, failed
	}
	for i, t := range topics {
		if codeOf(results[i].Err) != kerr.TopicAlreadyExists.Code {
			failed[t.Name] = results[i].Err
		}
	}
	return partitions, failed
}

// groupTopic is where the coordinators of groups keep what they know.
const groupTopic = "__consumer_offsets"

func (h *topicHandler) metadataFor(req *kmsg.MetadataRequest, version int16, failed map[string]error) *kmsg.MetadataResponse {
	image := h.image()
	resp := kmsg.NewPtrMetadataResponse()
	resp.ClusterID = kmsg.StringPtr(cmp.Or(h.clusterID, image.ClusterID))
	resp.ControllerID = h.controllerNode()
	for _, b := range h.brokers(image) {
		broker := kmsg.NewMetadataResponseBroker()
		broker.NodeID, broker.Host, broker.Port, broker.Rack = b.Node, b.Host, b.Port, nullable.UnlessEmpty(b.Rack)
		resp.Brokers = append(resp.Brokers, broker)
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = clusterOperations
	}
	if req.Topics == nil || version == 0 && len(req.Topics) == 0 {
		for _, t := range image.Topics() {
			resp.Topics = append(resp.Topics, h.describeTopic(image, t, req))
		}
		return resp
	}
	for i := range req.Topics {
		resp.Topics = append(resp.Topics, h.askedTopic(image, &req.Topics[i], req, failed))
	}
	return resp
}

// All operations that topics and the cluster have, as Kafka's bits; restrictOperations
// clears those that ACLs deny.
const (
	topicOperations   = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
	clusterOperations = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
)

// askedTopic is one topic as it was asked for: by name, or by id.
func (h *topicHandler) askedTopic(image *controller.Image, q *kmsg.MetadataRequestTopic, req *kmsg.MetadataRequest, failed map[string]error) kmsg.MetadataResponseTopic {
	var t *controller.Topic
	missing := kmsg.NewMetadataResponseTopic()
	missing.Topic, missing.TopicID = q.Topic, q.TopicID
	if q.Topic == nil {
		t, _ = image.TopicByID(q.TopicID)
		missing.ErrorCode = kerr.UnknownTopicID.Code
	} else {
		t, _ = image.Topic(*q.Topic)
		missing.ErrorCode = codeOf(unknownTopic(*q.Topic))
		if req.IncludeTopicAuthorizedOperations {
			missing.AuthorizedOperations = topicOperations // kafka-python cannot read that there are none
		}
		if err := failed[*q.Topic]; err != nil {
			missing.ErrorCode = codeOf(err)
		}
	}
	if t == nil {
		return missing
	}
	return h.describeTopic(image, t, req)
}

func (h *topicHandler) describeTopic(image *controller.Image, t *controller.Topic, req *kmsg.MetadataRequest) kmsg.MetadataResponseTopic {
	resp := kmsg.NewMetadataResponseTopic()
	resp.Topic, resp.TopicID, resp.IsInternal = &t.Name, t.ID, t.Internal
	if req.IncludeTopicAuthorizedOperations {
		resp.AuthorizedOperations = topicOperations
	}
	resp.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	_, thirdVoters := kafkatag.Find(&req.UnknownTags, kafkatag.ThirdVoterTag)
	for i := range t.Partitions {
		p, q := &t.Partitions[i], &resp.Partitions[i]
		q.Default()
		is := h.stateOf(image, t, p)
		q.Partition, q.Leader, q.LeaderEpoch, q.ErrorCode = p.Index, is.leader, is.epoch, is.code
		q.Replicas, q.ISR, q.OfflineReplicas = is.replicas, is.inSync, is.offline
		if thirdVoters && len(p.Listed()) == 2 {
			kafkatag.SetThirdVoter(&q.UnknownTags, h.thirdVoterOf(image, t.Name, p))
		}
	}
	return resp
}

// automaticTopic has the counts that were set for the cluster at run time, else this broker's
// own, else -1 for the controller's.
func (h *topicHandler) automaticTopic(name string) controller.NewTopic {
	image := h.image()
	return controller.NewTopic{
		Name:       name,
		Partitions: int32(image.Shared("num.partitions", int64(cmp.Or(h.autoTopic.Partitions, -1)))),
		Factor:     int16(image.Shared("default.replication.factor", int64(cmp.Or(h.autoTopic.Factor, -1)))),
	}
}

package kafka

import (
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/txn"
)

// Metadata (3), versions 0 to 13: the brokers, and topics with where their
// partitions are.
//
//   - null asks for all topics, in version 0 an empty list; from version 1 on an
//     empty list asks for none.
//   - Topics that are not there come into being if the server and, from version
//     4 on, the client want it. The answer waits for that, unless the topic was
//     deleted just now: then the client may ask whether it is gone.
//   - Topics have ids from version 10 on, and may be asked for by id from 12 on.
//   - An epoch never goes back: clients ignore what is older than what they have.
func (s *Server) metadata(r *request) {
	req := r.body.(*kmsg.MetadataRequest)
	create := r.creatable(s.toCreate(req, r.version))
	if len(create) == 0 {
		r.answer(s.metadataFor(req, r.version, nil))
		return
	}
	gone, others := s.deleted.take(create)
	r.background(func() {
		partitions, failed := s.createTopics(r, others)
		if partitions > 0 {
			_ = r.mutates(partitions, math.MaxInt16) // no version is refused
		}
		r.answer(s.metadataFor(req, r.version, failed))
		s.createTopics(r, gone)
	})
}

// toCreate are the topics of req that are to come into being.
func (s *Server) toCreate(req *kmsg.MetadataRequest, version int16) (names []string) {
	if !s.autoCreate.Load() || version >= 4 && !req.AllowAutoTopicCreation {
		return nil
	}
	image := s.image()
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
func (s *Server) createTopics(r *request, names []string) (partitions int, failed map[string]error) {
	if len(names) == 0 {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), createWait)
	defer cancel()
	var topics []controller.NewTopic
	for _, name := range names {
		switch name {
		case groupTopic:
			_, _ = s.broker.Group("")
		case txn.Topic:
			_, _ = s.broker.Txn("")
		default:
			topics = append(topics, controller.NewTopic{Name: name, Partitions: -1, Factor: -1})
		}
	}
	results, err := s.broker.Controller().CreateTopics(ctx, topics, false)
	for _, made := range results {
		if made.Err == nil {
			partitions += len(made.Topic.Partitions)
			r.recordChange(topicResource(made.Topic.Name), "created automatically", 0)
		}
	}
	if err == nil {
		err = s.broker.AwaitTopics(ctx, names...)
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

func (s *Server) metadataFor(req *kmsg.MetadataRequest, version int16, failed map[string]error) *kmsg.MetadataResponse {
	image := s.image()
	resp := kmsg.NewPtrMetadataResponse()
	resp.ClusterID = kmsg.StringPtr(image.ClusterID)
	resp.ControllerID = s.controllerNode()
	for _, b := range s.brokers(image) {
		broker := kmsg.NewMetadataResponseBroker()
		broker.NodeID, broker.Host, broker.Port, broker.Rack = b.Node, b.Host, b.Port, rack(b)
		resp.Brokers = append(resp.Brokers, broker)
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = clusterOperations
	}
	if req.Topics == nil || version == 0 && len(req.Topics) == 0 {
		for _, t := range image.Topics() {
			resp.Topics = append(resp.Topics, s.describeTopic(image, t, req))
		}
		return resp
	}
	for i := range req.Topics {
		resp.Topics = append(resp.Topics, s.askedTopic(image, &req.Topics[i], req, failed))
	}
	return resp
}

// controllerNode is the broker that clients send to what is for the controller:
// the one that changes the metadata, or this one, which passes it on.
func (s *Server) controllerNode() int32 {
	if node := s.broker.ControllerNode(); node >= 0 {
		if b, ok := s.image().Broker(node); ok && b.Host != "" {
			return node
		}
	}
	return s.broker.Node()
}

// brokers are those that clients may connect to.
func (s *Server) brokers(image *controller.Image) (list []controller.Broker) {
	named := s.broker.Named(image)
	for _, b := range image.Brokers {
		if b.Host != "" && named(b) {
			list = append(list, b)
		}
	}
	return list
}

// All operations that topics and the cluster have, as Kafka's bits; restrictOperations
// clears those that ACLs deny.
const (
	topicOperations   = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
	clusterOperations = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
)

func rack(b controller.Broker) *string {
	if b.Rack == "" {
		return nil
	}
	return &b.Rack
}

// askedTopic is one topic as it was asked for: by name, or by id.
func (s *Server) askedTopic(image *controller.Image, q *kmsg.MetadataRequestTopic, req *kmsg.MetadataRequest, failed map[string]error) kmsg.MetadataResponseTopic {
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
	return s.describeTopic(image, t, req)
}

func (s *Server) describeTopic(image *controller.Image, t *controller.Topic, req *kmsg.MetadataRequest) kmsg.MetadataResponseTopic {
	resp := kmsg.NewMetadataResponseTopic()
	resp.Topic, resp.TopicID, resp.IsInternal = &t.Name, t.ID, t.Internal
	if req.IncludeTopicAuthorizedOperations {
		resp.AuthorizedOperations = topicOperations
	}
	resp.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	for i := range t.Partitions {
		p, q := &t.Partitions[i], &resp.Partitions[i]
		q.Default()
		is := s.stateOf(image, t, p)
		q.Partition, q.Leader, q.LeaderEpoch, q.ErrorCode = p.Index, is.leader, is.epoch, is.code
		q.Replicas, q.ISR, q.OfflineReplicas = is.replicas, is.inSync, is.offline
	}
	return resp
}

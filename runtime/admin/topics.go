package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/admin/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/admin/internal/topics"
	"github.com/sluicehq/sluice/runtime/internal/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
)

func (s *Server) topicRoutes() []route {
	return append([]route{
		{"GET /api/v1/topics", httpauth.Reader, s.topicsFromSnapshot(listTopics)},
		{"GET /api/v1/topic", httpauth.Reader, s.topicsFromSnapshot(describeTopic)},
		{"GET /api/v1/topic/configs", httpauth.Reader, s.topicConfigs},
		{"POST /api/v1/topic/configs", httpauth.Admin, toItsEnd(s.alterTopicConfigs)},
		{"POST /api/v1/topic/create", httpauth.Admin, toItsEnd(s.createTopic)},
		{"POST /api/v1/topic/delete", httpauth.Admin, toItsEnd(s.deleteTopic)},
		{"POST /api/v1/scale/partitions", httpauth.Admin, toItsEnd(s.scalePartitions)},
	}, s.recordRoutes()...)
}

// topicsFromSnapshot answers from the cluster's shared state, to which ACLs do not apply.
func (s *Server) topicsFromSnapshot(fn func(*clusterstate.Snapshot, topics.Query) (any, error)) http.HandlerFunc {
	return withQuery(topics.ParseQuery, func(w http.ResponseWriter, r *http.Request, q topics.Query) {
		var page any
		now, err := s.state.Snapshot(r.Context())
		switch {
		case s.o.Kafka == nil:
			err = localclient.ErrNoBroker
		case err == nil:
			page, err = fn(now, q)
		}
		concludeKafka(w, page, err)
	})
}

func listTopics(now *clusterstate.Snapshot, q topics.Query) (any, error) {
	return topics.List(now, q), nil
}

func describeTopic(now *clusterstate.Snapshot, q topics.Query) (any, error) {
	t, ok := now.Topic(q.Topic)
	if !ok {
		return nil, noTopic(q.Topic)
	}
	return topics.Describe(now, t, q), nil
}

func noTopic(name string) error {
	return &remoteError{fmt.Sprintf("there is no topic %.250q", name), ErrNotFound}
}

func (s *Server) topicConfigs(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Query().Get("topic")
	s.withTopic(w, name, "DESCRIBE_CONFIGS", func(client *kgo.Client) (any, error) { return topics.Configs(r.Context(), client, name) })
}

func (s *Server) alterTopicConfigs(w http.ResponseWriter, r *http.Request) {
	var change topics.AlterTopicConfigs
	if read(w, r, &change) {
		s.changeTopic(w, r, change.Topic, "ALTER_CONFIGS", change.Apply)
	}
}

func (s *Server) createTopic(w http.ResponseWriter, r *http.Request) {
	var topic topics.NewTopic
	if read(w, r, &topic) {
		s.changeTopic(w, r, topic.Topic, "CREATE", topic.Create)
	}
}

func (s *Server) deleteTopic(w http.ResponseWriter, r *http.Request) {
	var change topics.DeleteTopic
	if read(w, r, &change) {
		s.changeTopic(w, r, change.Topic, "DELETE", change.Apply)
	}
}

func (s *Server) scalePartitions(w http.ResponseWriter, r *http.Request) {
	var change topics.ScalePartitions
	if read(w, r, &change) {
		s.changeTopic(w, r, change.Topic, "ALTER", change.Apply)
	}
}

func (s *Server) changeTopic(w http.ResponseWriter, r *http.Request, topic, operation string, apply func(context.Context, *kgo.Client) error) {
	s.withTopic(w, topic, operation, func(client *kgo.Client) (any, error) { return struct{}{}, apply(r.Context(), client) })
}

// withTopic is withKafka for a request that needs one ACL operation on one topic.
func (s *Server) withTopic(w http.ResponseWriter, topic, operation string, fn func(*kgo.Client) (any, error), opts ...kgo.Opt) {
	s.withKafka(w, func(client *kgo.Client) (any, error) {
		v, err := fn(client)
		return v, topicProblem(w, topic, operation, err)
	}, opts...)
}

// topicProblem rewords Kafka's errors about a topic, whose texts name neither it nor the next step.
func topicProblem(w http.ResponseWriter, topic, operation string, err error) error {
	switch who := callerOf(w).Principal; {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return &remoteError{fmt.Sprintf("the ACLs do not allow %s to %s topic %s; `sluice acl check` says why, and `sluice acl allow` grants it", who, operation, topic), err}
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return noTopic(topic)
	}
	return recordProblem(err)
}

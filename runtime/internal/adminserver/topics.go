package adminserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/topics"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

func (s *Server) topicRoutes() []route {
	return append([]route{
		{"GET /api/v1/topics", httpauth.Reader, toListTopics, fromSnapshot(s, topics.ParseQuery, listTopics)},
		{"GET /api/v1/topic", httpauth.Reader, toDescribeTopic, fromSnapshot(s, topics.ParseQuery, describeTopic)},
		{"GET /api/v1/topic/configs", httpauth.Reader, toReadConfigs, s.topicConfigs},
		{"POST /api/v1/topic/configs", httpauth.Admin, toAlterConfigs, changeTopic(s, "ALTER_CONFIGS", (*topics.AlterTopicConfigs).Apply, func(c topics.AlterTopicConfigs) string { return c.Topic })},
		{"POST /api/v1/topic/create", httpauth.Admin, toCreateTopic, changeTopic(s, "CREATE", (*topics.NewTopic).Create, func(c topics.NewTopic) string { return c.Topic })},
		{"POST /api/v1/topic/delete", httpauth.Admin, toDeleteTopic, changeTopic(s, "DELETE", (*topics.DeleteTopic).Apply, func(c topics.DeleteTopic) string { return c.Topic })},
		{"POST /api/v1/scale/partitions", httpauth.Admin, toScaleTopic, changeTopic(s, "ALTER", (*topics.ScalePartitions).Apply, func(c topics.ScalePartitions) string { return c.Topic })},
	}, s.recordRoutes()...)
}

// fromSnapshot answers from the cluster's shared state, as far as the caller may see it.
func fromSnapshot[Q any](s *Server, parse func(url.Values) (Q, error), fn func(*clusterstate.Snapshot, Q) (any, error)) http.HandlerFunc {
	return withQuery(parse, func(w http.ResponseWriter, r *http.Request, q Q) {
		if s.o.Kafka == nil {
			concludeKafka(w, nil, localclient.ErrNoBroker)
			return
		}
		var page any
		now, err := s.visibleState(w, r)
		if err == nil {
			page, err = fn(now, q)
		}
		concludeKafka(w, page, err)
	})
}

// visibleState is the cluster's shared state without the topics and groups that the caller may not describe.
func (s *Server) visibleState(w http.ResponseWriter, r *http.Request) (*clusterstate.Snapshot, error) {
	now, err := s.state.Snapshot(r.Context())
	p := s.permissionsOf(callerOf(w))
	if err != nil || p.acls == nil {
		return now, err
	}
	return now.Visible(clusterstate.Visibility{
		Topic:     func(name string) bool { return p.may(acl.Describe, acl.Topic, name) },
		Group:     func(name string) bool { return p.may(acl.Describe, acl.Group, name) },
		AllGroups: p.may(acl.Describe, acl.Cluster, acl.ClusterName),
	}), nil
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
	return admin.NewError(fmt.Sprintf("there is no topic %.250q", name), admin.ErrNotFound)
}

func (s *Server) topicConfigs(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Query().Get("topic")
	s.withTopic(w, name, "DESCRIBE_CONFIGS", func(client *kgo.Client) (any, error) { return topics.Configs(r.Context(), client, name) })
}

// changeTopic applies a request's body, which needs one ACL operation on its topic.
func changeTopic[Change any](s *Server, operation string, apply func(*Change, context.Context, *kgo.Client) error, topicOf func(Change) string) http.HandlerFunc {
	return toItsEnd(func(w http.ResponseWriter, r *http.Request) {
		var change Change
		if read(w, r, &change) {
			s.withTopic(w, topicOf(change), operation, func(client *kgo.Client) (any, error) { return struct{}{}, apply(&change, r.Context(), client) })
		}
	})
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
		return admin.NewError(fmt.Sprintf("the ACLs do not allow %s to %s topic %s; `sluice acl check` says why, and `sluice acl allow` grants it", who, operation, topic), err)
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return noTopic(topic)
	}
	return recordProblem(err)
}

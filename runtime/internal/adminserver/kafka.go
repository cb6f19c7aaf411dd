package adminserver

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
)

// withKafka answers a request with what fn does through a Kafka client that has the
// caller's principal and host. Wrap the client in kadm.NewClient for admin requests.
func (s *Server) withKafka(w http.ResponseWriter, fn func(*kgo.Client) (any, error), opts ...kgo.Opt) {
	client, err := s.o.Kafka.ForCaller(callerOf(w), opts...)
	if err != nil {
		concludeKafka(w, nil, err)
		return
	}
	defer client.Close()
	v, err := fn(client)
	concludeKafka(w, v, err)
}

// concludeKafka is conclude for errors that may wrap one of Kafka's.
func concludeKafka(w http.ResponseWriter, v any, err error) {
	err = localclient.Explain(err)
	is := func(targets ...error) bool {
		return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
	}
	code, isKafka := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil:
	case is(localclient.ErrAnonymous, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed):
		err = admin.NewError(err.Error(), admin.ErrForbidden)
	case is(localclient.ErrNoBroker, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.GroupIDNotFound):
		err = admin.NewError(err.Error(), admin.ErrNotFound)
	case isKafka && code.Retriable, is(context.DeadlineExceeded, net.ErrClosed, localclient.ErrRefused):
		refuse(w, http.StatusServiceUnavailable, err)
		return
	case isKafka && !is(kerr.UnknownServerError):
		err = admin.NewError(err.Error(), admin.ErrBadConfig)
	}
	conclude(w, v, err)
}

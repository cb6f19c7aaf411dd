package kafka

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/task"
)

// Clients send what any broker can answer over a connection that they already have, so they
// would ask an isolated node for ever. It tells them of the other brokers, and closes the
// connection of a client that it could not help. If those are down it keeps its clients: some
// end when they lose their last connection.

// redirectGrace lets the client learn of the other brokers first. librdkafka would report that all are down.
const redirectGrace = 300 * time.Millisecond

// whileConnected is the parent context of work that needs the controller. Clients inside the
// process have no other node to turn to, and wait.
func (r *request) whileConnected() context.Context {
	if o := &r.conn.server.o; !o.Inside {
		return o.Broker.Watchdog.WhileConnected()
	}
	return context.Background()
}

func (r *request) isolated() bool { return r.whileConnected().Err() != nil }

// redirect sends the client to another node if this one is isolated, and resp shows it.
func (r *request) redirect(resp kmsg.Response) {
	var failed bool
	redirector := &r.conn.server.redirector
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		failed = r.isolated() && redirectMetadata(resp, redirector.keepsClients())
		if req, ok := r.body.(*kmsg.MetadataRequest); ok && r.isolated() {
			if _, asked := kafkatag.Find(&req.UnknownTags, kafkatag.Isolated); asked {
				resp.UnknownTags.Set(kafkatag.Isolated, nil)
			}
		}
	case *kmsg.FindCoordinatorResponse:
		failed = slices.ContainsFunc(resp.Coordinators, func(c kmsg.FindCoordinatorResponseCoordinator) bool { return c.ErrorCode != 0 })
	case *kmsg.InitProducerIDResponse:
		failed = resp.ErrorCode != 0
	default:
		failed = r.api.viaController
	}
	if failed && r.isolated() {
		c := r.conn
		time.AfterFunc(redirectGrace, task.Guard(c.crashed, func() { redirector.add(c) }))
	}
}

// redirectMetadata takes back what an isolated node cannot know, and reports whether a leader is missing.
func redirectMetadata(resp *kmsg.MetadataResponse, keepsClients bool) (incomplete bool) {
	others := slices.DeleteFunc(slices.Clone(resp.Brokers), func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == resp.ControllerID })
	if len(others) > 0 && !keepsClients {
		resp.ControllerID = others[rand.N(len(others))].NodeID // each forwards to the controller
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			t.ErrorCode = kerr.LeaderNotAvailable.Code // it may have been created since
		}
		leaderless := slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 })
		incomplete = incomplete || leaderless || t.ErrorCode != 0
	}
	return incomplete
}

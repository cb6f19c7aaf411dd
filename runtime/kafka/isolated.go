package kafka

import (
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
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

// probeEvery is the pause between two rounds of probes.
const probeEvery = time.Second

// redirector closes the connections that an isolated node could not help, while its redirectPolicy
// says so. It probes the other brokers from the first such connection until the isolation ends.
//
// mu guards the fields below it. They are all zero while run does not run.
type redirector struct {
	server *Server

	mu       sync.Mutex
	unhelped map[*conn]struct{}
	// At most one of these is true, and neither before the first round of probes.
	redirects, keeps bool
}

// add closes c as soon as its client has somewhere better to go.
func (r *redirector) add(c *conn) {
	r.mu.Lock()
	if r.unhelped == nil {
		r.unhelped = map[*conn]struct{}{}
		task.Go(task.Logged(r.server.log, "probes of other brokers"), r.run)
	}
	r.unhelped[c] = struct{}{}
	r.mu.Unlock()
	r.closeUnhelped()
}

// keepsClients reports whether they are known to have nowhere better to go.
func (r *redirector) keepsClients() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.keeps
}

func (r *redirector) run() {
	defer r.reset()
	policy := newRedirectPolicy(time.Now())
	for r.server.o.Broker.Watchdog.Isolated() {
		absent, quorum := r.server.cluster.leaders.Absent(r.server.cluster.image())
		peers := task.Map(absent, r.probe)
		r.decide(policy.step(time.Now(), peers, quorum))
		r.closeUnhelped()
		if task.WaitAtMost(r.server.stopping, probeEvery) {
			return
		}
	}
}

func (r *redirector) probe(b controller.Broker) absentPeer {
	o := &r.server.o
	p := absentPeer{node: b.Node, hasListener: b.Host != ""}
	if p.hasListener {
		p.probe = probeListener(net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), o.TLS != nil)
	}
	if o.Peers != nil {
		p.departure = o.Peers.Departure(b.Node)
	}
	return p
}

func (r *redirector) decide(redirect bool) {
	r.mu.Lock()
	unchanged := r.redirects == redirect && r.keeps != redirect
	r.redirects, r.keeps = redirect, !redirect
	r.mu.Unlock()
	switch log := r.server.log.With("listener", r.server.o.listenerName()); {
	case unchanged:
	case redirect:
		log.Warn("this node reaches no majority, and the others may serve without it; closing the connections of clients that it cannot help")
	default:
		log.Warn("this node reaches no majority, and too few other nodes run to form one; clients stay connected")
	}
}

func (r *redirector) closeUnhelped() {
	isolated := r.server.o.Broker.Watchdog.Isolated()
	var closing []*conn
	r.mu.Lock()
	if r.redirects && isolated {
		closing = slices.Collect(maps.Keys(r.unhelped))
		clear(r.unhelped)
	}
	maps.DeleteFunc(r.unhelped, func(c *conn, _ struct{}) bool { return task.Closed(c.gone) })
	r.mu.Unlock()
	for _, c := range closing {
		c.stopReading()
	}
}

func (r *redirector) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unhelped, r.redirects, r.keeps = nil, false, false
}

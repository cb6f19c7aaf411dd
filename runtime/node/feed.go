package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/denial"
	"github.com/sluicehq/sluice/runtime/kafka"
)

// topics are those of the node, for its sinks. mu guards a block of producer ids, of which
// none is given out twice.
type topics struct {
	kafka    *kafkaService
	cluster  *membership
	security *nodeSecurity

	mu   sync.Mutex
	next int64 // feeder
	left int   // of the block of numbers
}

var _ producer.Topics = (*topics)(nil)

// sinkTopics is what the sinks of an agent write to, as its principal; nil where there are
// no topics.
func (h *agentHost) sinkTopics(agent string) producer.Topics {
	if h.cluster.Broker() == nil {
		return h.env.Topics
	}
	return agentTopics{h.topics, inprocess.Identity{Agent: agent}}
}

// insideAddr is where Kafka clients among the node's agents find its topics; "" where
// they do not find all of them. Of a cluster without ports they reach only what
// this node leads.
func (ks *kafkaService) insideAddr() string {
	if ks.cluster.Broker() == nil || ks.cluster.meeting != nil && ks.KafkaAddr() == "" {
		return ""
	}
	return kafka.InsideAddr
}

// inside connects the node's agents to its topics where address names this node, and to
// the other nodes of its cluster. Else it returns nil.
func (ks *kafkaService) inside(address string) net.Conn {
	s := ks.served.Load()
	if s == nil {
		return nil
	}
	if peer, ok := s.peerAt(address); ok {
		return ks.agentAccess.dial(peer, address, s.reachedAt(address))
	}
	if s.reachedAt(address) {
		return s.inside.Connect()
	}
	return nil
}

// peerAt returns the other node that advertises address. A node that is away may have left its
// address to this one.
func (s *serving) peerAt(address string) (node int32, ok bool) {
	if strings.EqualFold(address, s.advertised) {
		return 0, false
	}
	for _, b := range s.broker.Catalog.Controller().Image().Brokers {
		if b.Node != s.broker.Catalog.Node() && advertises(b, address) && (b.Up() || !s.reachedAt(address)) {
			return b.Node, true
		}
	}
	return 0, false
}

// Here says whether every one of servers is a node of the cluster, by an address
// that clients are told or at which this one listens.
func (t *topics) Here(servers string) bool {
	any := false
	for server := range strings.SplitSeq(servers, ",") {
		if server = strings.TrimSpace(server); server == "" {
			continue
		}
		if any = t.ofCluster(server); !any {
			return false
		}
	}
	return any
}

func (t *topics) ofCluster(server string) bool {
	s := t.kafka.served.Load()
	return s != nil && (s.reachedAt(server) || slices.ContainsFunc(s.broker.Catalog.Controller().Image().Brokers, func(b controller.Broker) bool {
		return advertises(b, server)
	}))
}

// advertises reports whether address is that of b's first listener.
func advertises(b controller.Broker, address string) bool {
	return b.Host != "" && strings.EqualFold(address, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
}

// reachedAt says whether server is one of the places where clients reach the node.
func (s *serving) reachedAt(server string) bool {
	return server == kafka.InsideAddr || slices.ContainsFunc(s.places, func(place string) bool { return samePlace(server, place) })
}

// samePlace says whether whoever connects to server reaches a listener at
// place on this machine.
func samePlace(server, place string) bool {
	host, port, err := net.SplitHostPort(server)
	at, atPort, err2 := net.SplitHostPort(place)
	if err != nil || err2 != nil || port != atPort {
		return false
	}
	if strings.EqualFold(host, at) || localhostFor(host, at) || localhostFor(at, host) {
		return true
	}
	if ip := net.ParseIP(at); at != "" && (ip == nil || !ip.IsUnspecified()) {
		return false
	}
	name, err := os.Hostname()
	return loopback(host) || err == nil && strings.EqualFold(host, name)
}

// localhostFor reports whether name is localhost, and stands for ip. Another process may listen
// on the same port of any other loopback address.
func localhostFor(name, ip string) bool {
	return strings.EqualFold(name, "localhost") && (ip == "127.0.0.1" || ip == "::1")
}

func loopback(host string) bool {
	ip := net.ParseIP(host)
	return strings.EqualFold(host, "localhost") || ip != nil && ip.IsLoopback()
}

func (t *topics) Topic(ctx context.Context, name string) (producer.Topic, error) {
	return t.topic(ctx, inprocess.Identity{}, name)
}

// agentTopics are the topics as the sinks of one agent see them.
type agentTopics struct {
	*topics
	id inprocess.Identity
}

func (t agentTopics) Topic(ctx context.Context, name string) (producer.Topic, error) {
	return t.topic(ctx, t.id, name)
}

// missing returns the ACL that id lacks for op on a topic, by the Kafka API's rules; nil if none.
func (t *topics) missing(id inprocess.Identity, op acl.Operation, topic string) *denial.Missing {
	client, resource := aclClient(id), acl.Resource{Type: acl.Topic, Name: topic}
	if t.security.Authorizer.Allowed(client, op, resource) ||
		op == acl.Create && t.security.Authorizer.Allowed(client, op, acl.Resource{Type: acl.Cluster, Name: acl.ClusterName}) {
		return nil
	}
	return &denial.Missing{Principal: client.Principal, Operation: op, Resource: resource}
}

func aclClient(id inprocess.Identity) acl.Client {
	return acl.Client{Principal: id.Principal(), Host: cmp.Or(id.Host, inprocess.Host)}
}

// authorize records a denial. A sink retries after the error.
func (t *topics) authorize(id inprocess.Identity, op acl.Operation, topic string) error {
	missing := t.missing(id, op, topic)
	if missing == nil {
		return nil
	}
	t.kafka.agentAccess.denials.Record(denial.Denial{
		Client: aclClient(id), InProcess: &id, Listener: inprocess.Listener, Request: "Produce", Operation: op, Resource: missing.Resource,
	})
	return *missing
}

// checkWrite says why topic would fail, and creates and records nothing.
func (t *topics) checkWrite(id inprocess.Identity, name string, declared bool) error {
	if missing := t.missing(id, acl.Write, name); missing != nil {
		return *missing
	}
	if _, exists := t.cluster.Broker().Catalog.Controller().Image().Topic(name); exists || declared {
		return nil
	}
	if !t.kafka.autoCreate.Load() {
		return fmt.Errorf("topic %s does not exist; declare it in the topology, or run sluice topic create %[1]s", name)
	}
	if missing := t.missing(id, acl.Create, name); missing != nil {
		return fmt.Errorf("topic %s does not exist, and %w", name, *missing)
	}
	return nil
}

// topic finds a topic that id may write to. A sink asks in every delivery, and appends
// to no topic without asking, whichever node leads it.
func (t *topics) topic(ctx context.Context, id inprocess.Identity, name string) (producer.Topic, error) {
	if err := controller.CheckName(name); err != nil {
		return producer.Topic{}, fmt.Errorf("topic %s: %w: %w", name, producer.ErrNoTopic, err)
	}
	if err := t.authorize(id, acl.Write, name); err != nil {
		return producer.Topic{}, err
	}
	control := t.cluster.Broker().Catalog.Controller()
	is, ok := control.Image().Topic(name)
	if !ok {
		if err := t.make(ctx, id, name); err != nil {
			return producer.Topic{}, fmt.Errorf("topic %s: %w", name, err)
		}
		if is, ok = control.Image().Topic(name); !ok {
			return producer.Topic{}, fmt.Errorf("topic %s is not in this node's metadata yet", name)
		}
	}
	if is.Internal {
		return producer.Topic{}, fmt.Errorf("topic %s: %w: it is an internal topic", name, producer.ErrNoTopic)
	}
	return producer.Topic{ID: is.ID, Partitions: int32(len(is.Partitions))}, nil
}

func (t *topics) make(ctx context.Context, id inprocess.Identity, name string) error {
	if !t.kafka.autoCreate.Load() {
		return fmt.Errorf("it does not exist: run sluice topic create %s, or start the node with --auto-create-topics", name)
	}
	if err := t.authorize(id, acl.Create, name); err != nil {
		return err
	}
	created := audit.Event{
		Type: audit.Change, OK: true, Principal: id.Principal(), Host: cmp.Or(id.Host, inprocess.Host), Listener: inprocess.Listener,
		Request: "Produce", Resource: acl.Resource{Type: acl.Topic, Name: name}.String(), Detail: "created automatically",
	}
	t.security.audit.Record(created.AsIntent())
	partitions := t.cluster.Broker().Catalog.Controller().Image().Shared("num.partitions", t.kafka.env.Config.Kafka.NumPartitions)
	results, err := t.cluster.Broker().Catalog.Controller().CreateTopics(ctx, []controller.NewTopic{
		{Name: name, Partitions: int32(partitions), Factor: -1},
	}, false)
	if err != nil {
		return err
	}
	if _, there := t.cluster.Broker().Catalog.Controller().Image().Topic(name); results[0].Err != nil && !there {
		return results[0].Err
	}
	if results[0].Err == nil {
		t.security.audit.Record(created)
	}
	return t.cluster.Broker().Progress.AwaitTopics(ctx, name)
}

func (t *topics) Target(id partition.ID) (producer.Target, error) {
	return t.cluster.Broker().Appender.Target(id)
}

// SpawnProducer starts the producer actor of a sink.
func (t *topics) SpawnProducer(spec producer.Spec) (producer.Ref, error) {
	return t.cluster.Broker().SpawnProducer(spec)
}

// Feeder takes numbers from the blocks of producer ids that the controller hands
// out; the rest of a block is given up when the node stops.
func (t *topics) Feeder(ctx context.Context) (int64, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Another cluster may have given out the ids of a block from before this generation.
	if t.left == 0 || t.next < t.cluster.Broker().Catalog.Controller().Image().Lineage().Current().Micros() {
		first, n, err := t.cluster.Broker().Catalog.Controller().AllocateProducerIDs(ctx)
		if err != nil {
			return 0, err
		}
		t.next, t.left = first, n
	}
	number := t.next
	if partitionlog.IsFeeder(number) {
		return 0, fmt.Errorf("producer ids are exhausted")
	}
	t.next++
	t.left--
	return number, nil
}

// ownCluster says whether an agent with these bootstrap servers uses this node's cluster.
func (h *agentHost) ownCluster(servers string) bool {
	topics := h.sinkTopics("")
	return topics != nil && (servers == "" || topics.Here(servers))
}

package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/kafka"
)

const (
	// brokerMax is how long the metadata may take to be read at a start.
	brokerMax = time.Minute
	// leadersMax is how long a start waits for all partitions to have a leader.
	// Where there are thousands the rest follow while clients are served already.
	leadersMax = time.Second
	// answersMax is how long a stopping node waits for what clients have begun.
	answersMax = 5 * time.Second
)

// serving is what serves topics on a node. It never changes once it is there.
type serving struct {
	broker  *broker.Broker
	kafka   []*kafka.Server // one for each listener
	inside  *kafka.Server   // for the node's own agents
	addr    string          // of the first listener; "" without a port
	places  []string        // host:port at which clients reach the node
	unwatch func()

	advertised string   // of the first listener
	needUsers  []string // listeners on which only stored users can log in
}

// servesTopics says whether the node is to serve topics at all.
func (n *Node) servesTopics() bool {
	return n.opt.Config.Kafka.Listen != "" || n.opt.Config.Kafka.Always || n.opt.Config.Cluster.On()
}

// startBroker starts what serves topics, and Kafka's port where there is to be
// one. A node of a cluster waits for the cluster as long as that takes.
func (n *Node) startBroker(ctx context.Context) error {
	n.logNoEffect()
	b, err := n.startAlone(ctx)
	if err != nil {
		return err
	}
	n.topics.access = newAgentAccess(n, n.tree.System())
	s := &serving{broker: b, inside: kafka.New(n.serverOptions(b, kafka.Options{Inside: true}))}
	n.served.Store(s) // Stop must find it if the rest fails
	if n.meeting != nil {
		if err := b.AwaitCluster(ctx); err != nil {
			return err
		}
	}
	if err := n.storeInitialUsers(ctx, b.Controller()); err != nil {
		return err
	}
	if n.opt.Config.Kafka.Listen != "" {
		if s, err = n.listen(ctx, s); err != nil {
			return err
		}
	}
	whole := *s
	whole.unwatch = n.watchConfigs(s)
	n.served.Store(&whole)
	for _, w := range n.accessWarnings() {
		n.opt.Log.Warn(w.Reason)
	}
	soon, cancel := context.WithTimeout(ctx, leadersMax)
	defer cancel()
	err = b.AwaitAll(soon)
	n.led.Store(err == nil)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// startAlone starts the broker with what is on this node.
func (n *Node) startAlone(ctx context.Context) (*broker.Broker, error) {
	env := broker.Env{Store: n.store, Tree: n.tree, Log: n.opt.Log, Settings: n.brokerSettings(), Memory: n.memory.State()}
	if n.meeting == nil {
		alone, cancel := context.WithTimeout(ctx, brokerMax)
		defer cancel()
		return broker.Start(alone, env)
	}
	env.Exchange, env.Peers = n.meeting.exchange, n.meeting.watchPeers
	env.Founders, env.Name = n.opt.Config.Cluster.Founders(), n.opt.Config.Name
	env.Unled = n.unled.Store
	c := n.opt.Config.Cluster
	env.Others = len(c.Routes) > 0 || c.URL != "" || !strings.HasSuffix(c.Listen, ":0") // others may dial a fixed port
	env.StoreID, env.Incarnation, env.Sequence = n.store.ID(), n.incarnation, n.store.Sequence
	return broker.Start(ctx, env)
}

// brokerSettings are the node's settings as its broker takes them.
func (n *Node) brokerSettings() broker.Settings {
	k := n.opt.Config.Kafka
	s := broker.Settings{
		Node: n.opt.Config.BrokerID(), Rack: k.Rack,
		Settings:          controller.Settings{NumPartitions: int32(max(k.NumPartitions, 1)), Factor: n.opt.Config.Factor(), Clamp: k.Clamp},
		OffsetsPartitions: int32(max(k.OffsetsPartitions, 1)), TransactionsPartitions: int32(max(k.TransactionsPartitions, 1)),
	}
	s.LostAfter, s.ControllerOnly = n.opt.Config.Cluster.LostAfter, n.opt.Config.Cluster.ControllerOnly
	s.Groups = group.Defaults().With(k.Configs)
	s.Groups.InitialRebalanceDelay = k.RebalanceDelay
	node := strconv.Itoa(int(s.Node))
	s.Configs = map[string]string{
		"broker.id": node, "node.id": node, "broker.rack": k.Rack, "log.dirs": n.opt.Config.Dir,
		"group.initial.rebalance.delay.ms":     strconv.FormatInt(k.RebalanceDelay.Milliseconds(), 10),
		"auto.create.topics.enable":            strconv.FormatBool(k.AutoCreateTopics),
		"num.partitions":                       strconv.Itoa(int(s.NumPartitions)),
		"offsets.topic.num.partitions":         strconv.Itoa(int(s.OffsetsPartitions)),
		"transaction.state.log.num.partitions": strconv.Itoa(int(s.TransactionsPartitions)),
	}
	if s.Factor > 0 {
		s.Configs["default.replication.factor"] = strconv.Itoa(int(s.Factor))
	}
	listeners, _ := k.Listeners() // listen reports the error
	for _, l := range listeners {
		s.Configs["listeners"] = strings.TrimPrefix(s.Configs["listeners"]+","+security.ListenerName(l.Name)+"://"+l.Listen, ",")
		if l.Name != "" && (l.Advertise != "" || !strings.HasSuffix(l.Listen, ":0")) { // otherwise the server knows better
			host, port, _ := advertised(l.Advertise, l.Listen)
			s.Configs["advertised.listeners"] = strings.TrimPrefix(s.Configs["advertised.listeners"]+","+l.Name+"://"+net.JoinHostPort(host, strconv.Itoa(int(port))), ",")
		}
	}
	maps.Copy(s.Configs, k.Configs)
	return s
}

// listen opens Kafka's ports and tells the cluster how clients reach them.
func (n *Node) listen(ctx context.Context, s *serving) (*serving, error) {
	k := n.opt.Config.Kafka
	listeners, err := k.Listeners()
	if err != nil {
		return nil, err
	}
	var servers []*kafka.Server
	var host, first, others string
	var places, needUsers []string
	var port int32
	for i, l := range listeners {
		o, err := n.listenerOptions(l, n.serverOptions(s.broker, kafka.Options{Listener: l.Name}))
		if err != nil {
			return nil, fmt.Errorf("listener %s: %w", security.ListenerName(l.Name), err)
		}
		if o.SASL != nil && o.SASL.NeedsStoredUsers() {
			needUsers = append(needUsers, security.ListenerName(l.Name))
		}
		server := kafka.New(o)
		servers = append(servers, server)
		n.served.Store(&serving{broker: s.broker, inside: s.inside, kafka: slices.Clone(servers)}) // Stop must find it if the rest fails
		addr, err := server.Listen(l.Listen)
		if err != nil {
			return nil, err
		}
		at, number, err := advertised(l.Advertise, addr.String())
		places = append(places, addr.String(), net.JoinHostPort(at, strconv.Itoa(int(number))))
		if err != nil {
			return nil, err
		}
		if i == 0 {
			host, port, first = at, number, addr.String()
		}
		if l.Name != "" { // the first too: during a rolling restart another one is first on other nodes
			others = strings.TrimPrefix(others+","+l.Name+"="+net.JoinHostPort(at, strconv.Itoa(int(number))), ",")
		}
	}
	if err := s.broker.RegisterListeners(ctx, host, port, others); err != nil {
		return nil, err
	}
	return &serving{
		broker: s.broker, inside: s.inside, kafka: servers, addr: first, places: places,
		advertised: net.JoinHostPort(host, strconv.Itoa(int(port))), needUsers: needUsers,
	}, nil
}

// AdvertisedAddr returns the HOST:PORT that clients of the first Kafka listener are told
// to connect to, or "" without a listener.
func (n *Node) AdvertisedAddr() string {
	if s := n.served.Load(); s != nil {
		return s.advertised
	}
	return ""
}

// serverOptions are o with what all servers of the node have.
func (n *Node) serverOptions(b *broker.Broker, o kafka.Options) kafka.Options {
	o.Broker, o.Log, o.AutoCreateTopics = b, n.opt.Log, n.opt.Config.Kafka.AutoCreateTopics
	o.Quotas, o.Authorizer, o.Audit = n.quotas, n.authorizer, n.audit
	o.Denials = &n.topics.access.denials
	o.Memory, o.SkipValidation = n.memory, n.opt.Config.Kafka.SkipValidation
	users, _ := newPrivileged(n.opt.Config) // secureAdminAPI has reported the error
	o.Credentials = &users
	if !o.Inside {
		o.Limits = withStaticLimits(o.Limits, n.opt.Config.Kafka.Configs)
	}
	return o
}

// servers are all of them.
func (s *serving) servers() []*kafka.Server { return append(slices.Clone(s.kafka), s.inside) }

// advertised is where clients are told to connect to: wanted, or else where the
// node listens. Who listens everywhere is known by the machine's name.
func advertised(wanted, listening string) (host string, port int32, err error) {
	if wanted == "" {
		wanted = listening
	}
	host, text, err := net.SplitHostPort(wanted)
	if err != nil {
		return "", 0, fmt.Errorf("advertise %q: %w", wanted, err)
	}
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("advertise %q: %w", wanted, err)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		if host, err = os.Hostname(); err != nil {
			return "", 0, fmt.Errorf("advertise %q: %w; set --kafka-advertise", wanted, err)
		}
	}
	return host, int32(number), nil
}

// closeKafka lets clients have the answers to what they have begun.
func (n *Node) closeKafka(ctx context.Context) error {
	s := n.served.Load()
	if s == nil {
		return nil
	}
	if s.unwatch != nil {
		s.unwatch()
	}
	ctx, cancel := context.WithTimeout(ctx, answersMax)
	defer cancel()
	n.topics.access.close(ctx)
	var failed error
	for _, server := range s.servers() {
		if err := server.Close(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// KafkaAddr is where the node listens for Kafka's protocol; "" where it does not.
func (n *Node) KafkaAddr() string {
	if s := n.served.Load(); s != nil {
		return s.addr
	}
	return ""
}

// ClusterID is the id of the cluster that the node is in; "" without a broker.
func (n *Node) ClusterID() string {
	if b := n.Broker(); b != nil {
		return b.Controller().Image().ClusterID
	}
	return ""
}

// Broker is what serves topics on this node; nil where nothing does.
func (n *Node) Broker() *broker.Broker {
	if s := n.served.Load(); s != nil {
		return s.broker
	}
	return nil
}

// kafkaStatus is what the node serves of topics.
func (n *Node) kafkaStatus() *admin.KafkaStatus {
	s := n.served.Load()
	if s == nil {
		return nil
	}
	image := s.broker.Controller().Image()
	k := &admin.KafkaStatus{Cluster: image.ClusterID, Broker: s.broker.Node(), Address: s.addr, Topics: []admin.TopicStatus{}}
	for _, server := range s.kafka {
		k.Connections += server.Figures().Connections
	}
	for _, t := range image.Topics() {
		topic := admin.TopicStatus{Name: t.Name, ID: t.ID.String(), Internal: t.Internal, Configs: t.Configs, Partitions: []admin.PartitionStatus{}}
		for i := range t.Partitions {
			p, starting := partitionStatus(s.broker, t, &t.Partitions[i])
			topic.Partitions = append(topic.Partitions, p)
			k.Starting += starting
		}
		k.Topics = append(k.Topics, topic)
	}
	if k.Starting == 0 {
		n.led.Store(true)
	}
	k.Led, k.MissingACLs = n.led.Load(), n.topics.access.missingACLs()
	return k
}

// partitionStatus is one partition as it is known here; starting is 1 while it
// has a replica here and nobody is known to lead it.
func partitionStatus(b *broker.Broker, t *controller.Topic, p *controller.Partition) (s admin.PartitionStatus, starting int) {
	id := partition.ID{Topic: t.Name, Index: p.Index}
	leader, epoch, inSync, ok := b.Leadership(id)
	s = admin.PartitionStatus{Index: p.Index, Leader: leader, LeaderEpoch: epoch, Replicas: len(p.Replicas), InSync: len(inSync)}
	if !ok {
		s.Leader = -1
	}
	ref, err := b.Partition(id)
	if err != nil {
		if slices.Contains(p.Replicas, b.Node()) {
			return s, 1
		}
		return s, 0
	}
	s.Here, s.Serves = true, ref.Serves()
	s.LogStart, s.LastStable = int64(ref.LogStart()), int64(ref.LastStable())
	s.HighWatermark, s.LogEnd, s.Size = int64(ref.HighWatermark()), int64(ref.LogEnd()), ref.DiskBytes()
	if !ok {
		return s, 1
	}
	return s, 0
}

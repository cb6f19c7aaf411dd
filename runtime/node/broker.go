package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/link/standby"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/tier"
	"github.com/sluicehq/sluice/runtime/kafka"
)

const (
	// brokerMax is how long the metadata may take to be read at a start.
	brokerMax = time.Minute
	// leadersMax is how long a start waits for all partitions to have a leader.
	// Where there are thousands the rest follow while clients are served already.
	leadersMax = time.Second
	// abortMax is how long the stop after a failed start may take.
	abortMax = 5 * time.Second
)

// kafkaService starts the broker, and serves Kafka's protocol to clients, agents and other nodes.
// It owns the listeners, their quotas and memory, the schema registry and the tier.
//
// It has no lock. Only startBroker writes served, each time a new value with every server that is
// open by then, so that a stop closes them after a failed start too.
type kafkaService struct {
	env      *environment
	cluster  *membership
	security *nodeSecurity
	quotas   *kafka.Quotas
	memory   *kafka.Memory
	requests requeststats.Recorder
	Tiering  *tier.Service // nil without a tier
	schemas  *schemaService
	standbys *standby.Standbys
	Peers    *peerhttp.Network // shares the tunnel of agentAccess
	// controllers is kafka.Options.Controllers; Open sets it.
	controllers func(node int32) string
	// agentAccess is set before the node has a broker, and not used without one.
	agentAccess *agentAccess
	// served is nil before Serve, and where the node serves no topics.
	served atomic.Pointer[serving]
	// led: there was a moment at which all partitions that should led.
	led atomic.Bool
	// autoCreate says whether topics come into being when they are asked for.
	autoCreate atomic.Bool
	tokens     tokenService
}

func newKafkaService(env *environment, cluster *membership, sec *nodeSecurity, outside *schema.Client) (_ *kafkaService, err error) {
	ks := &kafkaService{env: env, cluster: cluster, security: sec, quotas: kafka.NewQuotas(), memory: kafka.NewMemory(env.Config.Memory.WithDefaults().Budget)}
	ks.Peers = ks.newPeers()
	ks.standbys = standby.NewStandbys(func() controller.Ref { return cluster.Broker().Catalog.Controller() }, ks.Peers, env.Log)
	ks.schemas = newSchemaService(ks, outside)
	ks.Tiering, err = newTiering(ks)
	return ks, err
}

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

// startBroker starts what serves topics, and Kafka's port where there is to be
// one. A node of a cluster waits for the cluster as long as that takes.
func (ks *kafkaService) startBroker(ctx context.Context) error {
	ks.logNoEffect()
	b, err := ks.startAlone(ctx)
	if err != nil {
		return err
	}
	ks.agentAccess = ks.newAgentAccess(ks.env.tree.System())
	s := &serving{broker: b, inside: kafka.New(ks.serverOptions(b, kafka.Options{Inside: true}))}
	ks.cluster.broker.Store(b)
	ks.served.Store(s) // Stop must find it if the rest fails
	if ks.cluster.meeting != nil {
		if err := b.Registrar.AwaitCluster(ctx); err != nil {
			return err
		}
	}
	if err := ks.Tiering.Admit(ctx, ks.cluster.gated.Store); err != nil {
		return err
	}
	ks.cluster.caughtUp.Store(true)
	kafka.LogLowerLimits(ks.env.Log, b.Catalog, ks.memory)
	if err := ks.security.storeInitialUsers(ctx, b.Catalog.Controller()); err != nil {
		return err
	}
	if err := ks.tokens.start(ks.env, b.Catalog.Controller()); err != nil {
		return err
	}
	if ks.env.Config.Kafka.Listen != "" {
		if s, err = ks.listen(ctx, s); err != nil {
			return err
		}
	}
	whole := *s
	whole.unwatch = ks.watchConfigs(s)
	ks.served.Store(&whole)
	for _, w := range ks.accessWarnings() {
		ks.env.Log.Warn(w.Reason)
	}
	soon, cancel := context.WithTimeout(ctx, leadersMax)
	defer cancel()
	err = b.Progress.AwaitAll(soon)
	ks.led.Store(err == nil)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// startAlone starts the broker with what is on this node.
func (ks *kafkaService) startAlone(ctx context.Context) (*broker.Broker, error) {
	env := broker.Env{Store: ks.env.store, Tree: ks.env.tree, Log: ks.env.Log, Settings: ks.brokerSettings(), Memory: ks.memory.State(), Tier: ks.Tiering.Tier()}
	env.Dir = ks.env.Config.Dir
	env.Admitted = ks.cluster.caughtUp.Load
	listeners, _ := ks.env.Config.Kafka.Listeners() // listen reports the error
	if self := endpointsOf(listeners); self.Port != 0 {
		env.Endpoints = self
	}
	if ks.cluster.meeting == nil {
		alone, cancel := context.WithTimeout(ctx, brokerMax)
		defer cancel()
		return broker.Start(alone, env)
	}
	env.Exchange, env.Peers = ks.cluster.meeting.exchange, ks.cluster.meeting.watchPeers
	env.Founders, env.Name = ks.env.Config.Cluster.Founders(), ks.env.Config.Name
	env.BrokenLinks = ks.cluster.meeting.transport.BrokenLinks
	env.ForeignPeers = ks.cluster.foreignPeers
	env.AddressCurrent = ks.cluster.addressCheck()
	env.Founded = ks.cluster.meeting.transport.InCluster
	env.Unled = ks.cluster.noController.Store
	env.Refused = func(err error) { ks.cluster.refusal.Store(&err) }
	c := ks.env.Config.Cluster
	env.Others = len(c.Routes) > 0 || c.URL != "" || !strings.HasSuffix(c.Listen, ":0") // others may dial a fixed port
	env.StoreID, env.Incarnation, env.Sequence = ks.env.store.ID(), ks.env.incarnation, ks.env.store.Sequence
	env.EarlierRuns = ks.env.earlierRuns
	return broker.Start(ctx, env)
}

// minProducerID is above the ids of any Kafka cluster, which counts from 0, and below those of a later
// generation. A producer that moves here without a restart keeps its id.
const minProducerID = 1_000_000_000_000

// brokerSettings are the node's settings as its broker takes them.
func (ks *kafkaService) brokerSettings() broker.Settings {
	k := ks.env.Config.Kafka
	s := broker.Settings{
		Node: ks.env.Config.BrokerID(), Rack: k.Rack,
		Settings:          controller.Settings{NumPartitions: int32(max(k.NumPartitions, 1)), Factor: ks.env.Config.Factor(), Clamp: k.Clamp},
		OffsetsPartitions: int32(max(k.OffsetsPartitions, 1)), TransactionsPartitions: int32(max(k.TransactionsPartitions, 1)),
	}
	s.LostAfter, s.ControllerOnly = ks.env.Config.Cluster.LostAfter, ks.env.Config.Cluster.ControllerOnly
	s.MinProducerID = minProducerID
	s.Zero = s.Node == brokerid.Zero && ks.env.Config.Name != brokerid.FormerName
	s.NoListener = k.Listen == "" && ks.env.Config.Cluster.On()
	s.Groups = group.Defaults().With(k.Configs)
	s.Groups.InitialRebalanceDelay = k.RebalanceDelay
	node := strconv.Itoa(int(s.Node))
	var dirs []string
	for _, disk := range ks.env.store.Disks() {
		dirs = append(dirs, disk.Dir)
	}
	s.Configs = map[string]string{
		"broker.id": node, "node.id": node, "broker.rack": k.Rack, "log.dirs": strings.Join(dirs, ","),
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
	if ks.Tiering != nil {
		s.Configs["remote.log.storage.system.enable"] = "true"
	}
	return s
}

// listen opens Kafka's ports and tells the cluster how clients reach them.
func (ks *kafkaService) listen(ctx context.Context, s *serving) (*serving, error) {
	k := ks.env.Config.Kafka
	listeners, err := k.Listeners()
	if err != nil {
		return nil, err
	}
	var servers []*kafka.Server
	var first string
	var places, needUsers []string
	for i, l := range listeners {
		o, err := ks.security.listenerOptions(l, ks.serverOptions(s.broker, kafka.Options{Listener: l.Name, Standbys: ks.standbys, Tokens: ks.tokens.current.Load()}))
		if err != nil {
			return nil, fmt.Errorf("listener %s: %w", security.ListenerName(l.Name), err)
		}
		if o.SASL != nil && o.SASL.NeedsStoredUsers() {
			needUsers = append(needUsers, security.ListenerName(l.Name))
		}
		server := kafka.New(o)
		servers = append(servers, server)
		ks.served.Store(&serving{broker: s.broker, inside: s.inside, kafka: slices.Clone(servers)}) // Stop must find it if the rest fails
		addr, err := server.Listen(l.Listen)
		if err != nil {
			return nil, err
		}
		at, number, err := advertised(l.Advertise, addr.String())
		places = append(places, addr.String(), net.JoinHostPort(at, strconv.Itoa(int(number))))
		if err != nil {
			return nil, err
		}
		listeners[i].Listen, first = addr.String(), cmp.Or(first, addr.String())
	}
	self := endpointsOf(listeners)
	if err := s.broker.Registrar.RegisterListeners(ctx, self.Host, self.Port, self.Listeners); err != nil {
		return nil, err
	}
	return &serving{
		broker: s.broker, inside: s.inside, kafka: servers, addr: first, places: places,
		advertised: net.JoinHostPort(self.Host, strconv.Itoa(int(self.Port))), needUsers: needUsers,
	}, nil
}

// close ends what outlasts the listeners: the servers for agents, and the watchers of the metadata.
func (ks *kafkaService) close(ctx context.Context) {
	served := ks.served.Load()
	if served == nil {
		return
	}
	if served.unwatch != nil {
		served.unwatch()
	}
	ks.tokens.stop()
	ks.agentAccess.close(ctx)
	_ = served.inside.Close(ctx) // it fails only by cutting off what took too long
}

// AdvertisedAddr returns the HOST:PORT that clients of the first Kafka listener are told
// to connect to, or "" without a listener.
func (ks *kafkaService) AdvertisedAddr() string {
	if s := ks.served.Load(); s != nil {
		return s.advertised
	}
	return ""
}

// serverOptions are o with what all servers of the node have.
func (ks *kafkaService) serverOptions(b *broker.Broker, o kafka.Options) kafka.Options {
	o.Broker, o.Log, o.AutoCreateTopics = b, ks.env.Log, ks.env.Config.Kafka.AutoCreateTopics
	// As in Kafka, only what a broker's file says counts before the controller's defaults.
	if c := &ks.env.Config; c.ServerProperties.Line("num.partitions") != nil {
		o.AutoCreatePartitions = int32(c.Kafka.NumPartitions)
	}
	if c := &ks.env.Config; c.ServerProperties.Line("default.replication.factor") != nil {
		o.AutoCreateFactor = c.Factor()
	}
	o.Quotas, o.Authorizer, o.Audit = ks.quotas, ks.security.Authorizer, ks.security.audit
	o.Certificates, o.Controllers = ks.security.Certs, ks.controllers
	if met := ks.cluster.meeting; met != nil {
		o.Peers = met.transport
	}
	o.Schemas, o.Registry = ks.schemas.decoder, ks.schemas.registry
	o.Denials, o.Requests = &ks.agentAccess.denials, &ks.requests
	o.Memory, o.SkipValidation = ks.memory, ks.env.Config.Kafka.SkipValidation
	users, _ := newPrivileged(ks.env.Config) // secureAdminAPI has reported the error
	o.Credentials = &users
	if kafkas := ks.env.Config.ServerProperties; kafkas != nil {
		o.ClusterID = kafkas.ClusterID
	}
	if !o.Inside {
		o.Limits = withStaticLimits(o.Limits, ks.env.Config.Kafka.Configs)
	}
	return o
}

// servers are all of them.
func (s *serving) servers() []*kafka.Server { return append(slices.Clone(s.kafka), s.inside) }

// KafkaAddr is where the node listens for Kafka's protocol; "" where it does not.
func (ks *kafkaService) KafkaAddr() string {
	if s := ks.served.Load(); s != nil {
		return s.addr
	}
	return ""
}

// kafkaStatus is what the node serves of topics.
func (ks *kafkaService) kafkaStatus(withTopics bool) *admin.KafkaStatus {
	s := ks.served.Load()
	if s == nil {
		return nil
	}
	image := s.broker.Catalog.Controller().Image()
	k := &admin.KafkaStatus{Cluster: image.ClusterID, Broker: s.broker.Catalog.Node(), Address: s.addr}
	for _, server := range s.kafka {
		k.Connections += server.Figures().Connections
	}
	for _, g := range s.broker.Coordination.UnreadyGroups() {
		k.UnreadyGroups = append(k.UnreadyGroups, admin.UnreadyGroup(g))
	}
	if !withTopics {
		return k
	}
	k.Topics = []admin.TopicStatus{}
	for _, t := range image.Topics() {
		topic := admin.TopicStatus{Name: t.Name, ID: t.ID.String(), Internal: t.Internal, Configs: t.Configs, Partitions: []admin.PartitionStatus{}}
		for i := range t.Partitions {
			p, starting := partitionStatus(s.broker.Catalog, s.broker.Leaders, t, &t.Partitions[i])
			topic.Partitions = append(topic.Partitions, p)
			topic.Assignment = append(topic.Assignment, t.Partitions[i].Listed())
			k.Starting += starting
		}
		k.Topics = append(k.Topics, topic)
	}
	if k.Starting == 0 {
		ks.led.Store(true)
	}
	k.Led = ks.led.Load()
	return k
}

// partitionStatus is one partition as it is known here; starting is 1 while it
// has a replica here and nobody is known to lead it, unless failed disks are why.
func partitionStatus(catalog *broker.Catalog, leaders *broker.Leaders, t *controller.Topic, p *controller.Partition) (s admin.PartitionStatus, starting int) {
	id := partition.ID{Topic: t.Name, Index: p.Index}
	leader, epoch, inSync, ok := leaders.ShownLeadership(id)
	s = admin.PartitionStatus{Index: p.Index, Leader: leader, LeaderEpoch: epoch, Replicas: len(p.Replicas), InSync: len(inSync)}
	if !ok {
		s.Leader = -1
	}
	ref, err := catalog.Partition(id)
	if err != nil {
		if slices.Contains(p.Replicas, catalog.Node()) {
			return s, 1
		}
		return s, 0
	}
	s.Here, s.Serves = true, ref.Serves()
	if ref.Leading() {
		usage := ref.Tier().Usage()
		s.TieredBytes, s.UploadLagBytes = usage.TieredBytes, usage.UploadLagBytes
	}
	s.LogStart, s.LastStable = int64(ref.LogStart()), int64(ref.LastStable())
	s.HighWatermark, s.LogEnd, s.Size = int64(ref.HighWatermark()), int64(ref.LogEnd()), ref.DiskBytes()
	if !ok && !leaders.QuorumOffline(id) {
		return s, 1
	}
	return s, 0
}

// Package node starts everything of a node in order and stops it in reverse.
// It is where the parts are joined; it decides nothing else.
package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/balance"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/link"
	"github.com/sluicehq/sluice/runtime/internal/migrate"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// deadLetterThrottle is how long a goroutine of protoactor may outlive Stop. It limits log lines that quiet drops anyway.
const deadLetterThrottle = 10 * time.Millisecond

// Options are what a node needs besides its settings.
type Options struct {
	Config  config.Node
	Version string
	Log     *slog.Logger
	// Fatal is told the one error after which the node must end: a disk that
	// failed. The default prints it and exits with 74.
	Fatal func(error)
	// Keys encrypt the store if Config names no key file.
	Keys *encryption.Keyring
	// Topics are what the sinks of a node without a broker write to as this-node:9092; it may be nil.
	Topics producer.Topics
	// Account is that of agent.Env.
	Account func(status func() agent.Status)
	// OnDisconnect, unless nil, is called when Stop disconnects the clients, to close listeners that write to the node.
	OnDisconnect func()
}

// Node runs agents over one store. It only joins, starts and stops its parts: it has no lock, no
// field changes after Open, and a part refers only to those above it in this list. The parts are
// exported for sluice's own packages, and may change.
type Node struct {
	env          *environment
	Store        *persistence.Store
	Cluster      *membership
	Security     *nodeSecurity
	controller   *controllerPort
	Kafka        *kafkaService
	Agents       *agentHost
	Faults       *faults.Registry // those injected into this node
	Chaos        *faults.Cluster
	Links        *link.Service
	Balancer     *balance.Service
	ClusterAdmin clusterAdmin
	Actors       actorView
	Reporter     *reporter
	background   background
	// forClients run for as long as clients are served.
	forClients background
}

// KafkaAddr is where the node listens for Kafka's protocol; "" where it does not.
func (n *Node) KafkaAddr() string { return n.Kafka.KafkaAddr() }

// environment is the settings and resources that the parts share. It does not change after Open.
type environment struct {
	Options
	store   *persistence.Store
	tree    *supervise.Tree
	started time.Time
	incarnations
}

// Start opens a node and has it serve. Where it is alone that takes well under a
// second unless the store was not closed in order.
func Start(o Options) (*Node, error) {
	n, err := Open(o)
	if err != nil {
		return nil, err
	}
	if err := n.Serve(context.Background()); err != nil {
		ctx, cancel := context.WithTimeout(context.Background(), abortMax)
		defer cancel()
		return nil, errors.Join(err, n.Stop(ctx))
	}
	return n, nil
}

// Open opens the store of a node and its actor system. The node can be looked at
// from then on; it serves topics when Serve has returned.
func Open(o Options) (*Node, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.NewTextHandler(io.Discard, nil))
	}
	if o.Fatal == nil {
		o.Fatal = func(err error) {
			o.Log.Error("fatal error", "err", err) // nobody may read standard error
			exit(err)
		}
	}
	flush, err := persistence.ParsePolicy(o.Config.Flush)
	if err != nil {
		return nil, err
	}
	ignored, err := checkConfigs(o.Config.Kafka.Configs)
	if err != nil {
		return nil, err
	}
	if len(ignored) > 0 {
		o.Log.Warn("ignoring broker configs that are unknown, or that have a field in config.Kafka", "configs", ignored)
	}
	aclConfig, err := acl.ParseConfig(o.Config.Kafka.Configs)
	if err != nil {
		return nil, err
	}
	outside, err := outsideRegistry(o)
	if err != nil {
		return nil, err
	}
	keys, err := o.keys()
	if err != nil {
		return nil, err
	}
	slowDisk := new(faults.SlowDisk)
	store, err := openOwned(&o.Config, persistence.Options{
		Flush: flush, Threshold: int(o.Config.ValueThreshold), MinFree: o.Config.MinFree, Log: o.Log, Fatal: o.Fatal, Keys: keys,
		Faults: storeFaults(o.Config, slowDisk), Disks: o.Config.Disks, MainDiskLogs: broker.MainDiskLogs(), Migrations: migrate.Steps(),
	})
	if err != nil {
		return nil, err
	}
	system := actor.NewActorSystem(
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(quiet{o.Log.Handler()}) }),
		actor.WithDeadLetterRequestLogging(false),
		actor.WithDeadLetterThrottleInterval(deadLetterThrottle),
	)
	shrinkRegistry(system)
	started := time.Now()
	env := &environment{Options: o, store: store, started: started, incarnations: nextIncarnation(store, started, o.Log)}
	cluster := &membership{env: env, rehearsal: broker.IsRehearsal(store)}
	sec := newSecurity(o.Config, o.Log, aclConfig, cluster)
	abort := func(err error) (*Node, error) {
		sec.Certs.Close()
		return nil, errors.Join(err, cluster.leave(context.Background()), store.Close())
	}
	if err := sec.secureAdminAPI(); err != nil {
		return abort(err)
	}
	port := newControllerPort(env, cluster, sec)
	if o.Config.Cluster.On() {
		if cluster.meeting, err = cluster.meet(system, sec.clusterTLS, port); err != nil {
			return abort(err)
		}
		if addr := cluster.ClusterAddr(); addr != "" {
			port.opened(addr)
		}
	}
	env.tree = supervise.NewTree(system, o.Log)
	kafka, err := newKafkaService(env, cluster, sec, outside)
	if err != nil {
		return abort(err)
	}
	n := assemble(env, cluster, sec, kafka, slowDisk)
	n.controller, kafka.controllers = port, port.urlOf
	if sec.audit, err = openAudit(o, env.tree); err != nil {
		return abort(err)
	}
	sec.Access.Audit = sec.audit
	if runsBroker(o.Config) {
		cluster.waiting.Store(new("the node is starting"))
		if !o.Config.Kafka.NoZeroCopy {
			store.EnableZeroCopy()
		}
	}
	return n, nil
}

// assemble adds the parts that cannot fail to open.
func assemble(env *environment, cluster *membership, sec *nodeSecurity, kafka *kafkaService, slowDisk *faults.SlowDisk) *Node {
	n := &Node{env: env, Store: env.store, Cluster: cluster, Security: sec, Kafka: kafka, Actors: actorView{env}}
	n.Agents = newAgentHost(env, cluster, &topics{kafka: kafka, cluster: cluster, security: sec}, kafka.schemas, kafka)
	n.Faults, n.Chaos = newChaos(env, cluster, n.Agents.Agent, slowDisk)
	n.Links = newLinks(kafka)
	n.Balancer = balance.New(balance.Env{Broker: cluster.clustered, Store: env.store, Peers: kafka.Peers, Log: env.Log})
	n.ClusterAdmin = clusterAdmin{env: env, cluster: cluster, stopping: n.Agents.stopping}
	scrub := &scrubService{env: env}
	n.Reporter = &reporter{env: env, cluster: cluster, security: sec, kafka: kafka, agents: n.Agents, faults: n.Chaos.Local, links: n.Links, scrub: scrub}
	n.forClients.services = []startFunc{kafka.startTier, kafka.schemas.start}
	n.background.services = []startFunc{n.Reporter.monitorHealth, n.Agents.followFence, kafka.startAfterRestore, scrub.start, kafka.Tiering.StartScrub, n.Links.Start, startBalancer(env, n.Balancer)}
	return n
}

// Serve starts what serves topics, and returns when it does. A node of a cluster
// waits for as many others as are needed, until ctx ends; Status says for whom.
func (n *Node) Serve(ctx context.Context) error {
	if runsBroker(n.env.Config) {
		if err := n.Kafka.standbys.Start(ctx, func() error { return n.Cluster.startInOwnCluster(ctx, n.Kafka.startBroker) }); err != nil {
			return err
		}
		if err := n.controller.start(n.Kafka); err != nil {
			return err
		}
	}
	n.env.saveIncarnation(n.env.store, n.env.Log)
	n.Cluster.waiting.Store(nil)
	n.forClients.start()
	n.background.start()
	n.Cluster.recordOwner()
	return nil
}

// exit ends the process: a store that failed to write is never asked to go on.
func exit(err error) {
	fmt.Fprintf(os.Stderr, "sluice: %v: the node stops; acknowledged data is on disk\n", err)
	if errors.Is(err, admin.ErrBadConfig) {
		os.Exit(78)
	}
	os.Exit(74)
}

// quiet passes on what protoactor logs as warnings: its supervision is ours.
type quiet struct{ slog.Handler }

func (q quiet) Enabled(ctx context.Context, l slog.Level) bool {
	return l >= slog.LevelWarn && q.Handler.Enabled(ctx, l)
}

func (q quiet) WithAttrs(a []slog.Attr) slog.Handler { return quiet{q.Handler.WithAttrs(a)} }

func (q quiet) WithGroup(g string) slog.Handler { return quiet{q.Handler.WithGroup(g)} }

// Package node starts everything of a node in order and stops it in reverse.
// It is where the parts are joined; it decides nothing else.
package node

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/acl"
	"github.com/sluicehq/sluice/runtime/internal/faults"
)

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
	Topics sink.Topics
	// Account is that of agent.Env.
	Account func(status func() agent.Status)
	// OnDisconnect, unless nil, is called when Stop disconnects the clients, to close listeners that write to the node.
	OnDisconnect func()
}

// Node runs agents over one store. It consists of services, which Open joins and Stop ends.
// Each has its own state and locks, and refers only to services above it in this list.
type Node struct {
	*base
	*membership
	*nodeSecurity
	*kafkaService
	*agentHost
	*chaosService
	clusterAdmin
	actorView
	linkService

	scrub      *scrubService
	background background
	// forClients run for as long as clients are served.
	forClients background
}

// base is what all services share. It does not change after Open.
type base struct {
	opt     Options
	store   *persistence.Store
	tree    *supervise.Tree
	started time.Time
	// incarnation tells this process of the node from an earlier one.
	incarnation uint64
}

var _ admin.FullNode = (*Node)(nil)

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
		o.Fatal = exit
	}
	flush, err := persistence.ParsePolicy(o.Config.Flush)
	if err != nil {
		return nil, err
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
	store, err := openOwned(o.Config, persistence.Options{
		Flush: flush, Threshold: int(o.Config.ValueThreshold), MinFree: o.Config.MinFree, Log: o.Log, Fatal: o.Fatal, Keys: keys,
		Faults: storeFaults(o.Config, slowDisk),
	})
	if err != nil {
		return nil, err
	}
	system := actor.NewActorSystem(
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(quiet{o.Log.Handler()}) }),
		actor.WithDeadLetterRequestLogging(false),
	)
	shrinkRegistry(system)
	started := time.Now()
	b := &base{opt: o, store: store, started: started, incarnation: nextIncarnation(store, started, o.Log)}
	cluster := &membership{base: b, rehearsal: broker.IsRehearsal(store)}
	n := &Node{base: b, membership: cluster, clusterAdmin: clusterAdmin{b, cluster}, actorView: actorView{b}, scrub: &scrubService{base: b}}
	n.nodeSecurity = newSecurity(b, aclConfig, cluster)
	if err = n.secureAdminAPI(); err == nil && o.Config.Cluster.On() {
		n.meeting, err = n.meet(system, n.clusterTLS)
	}
	if err == nil {
		b.tree = supervise.NewTree(system, o.Log)
		n.kafkaService = newKafkaService(b, cluster, n.nodeSecurity)
		n.schemas = newSchemaService(n.kafkaService, outside)
		n.agentHost = newAgentHost(b, cluster, n.kafkaService)
		n.chaosService = newChaosService(b, cluster, n.agentHost, slowDisk)
		n.tiering, err = newTiering(n.kafkaService)
		n.linkService = newLinkService(n.kafkaService)
	}
	if err == nil {
		n.audit, err = openAudit(o, b.tree)
	}
	if err != nil {
		n.certs.Close()
		if n.meeting != nil {
			err = errors.Join(err, n.meeting.leave(context.Background()))
		}
		return nil, errors.Join(err, store.Close())
	}
	n.access.Audit = n.audit
	n.forClients.services = []startFunc{n.startTier, n.schemas.start}
	n.background.services = []startFunc{n.monitorHealth, n.followFence, n.startAfterRestore, n.scrub.start, n.tiering.StartScrub, n.links.Start}
	if n.servesTopics() && !o.Config.Kafka.NoZeroCopy {
		store.EnableZeroCopy()
	}
	if n.servesTopics() {
		n.waiting.Store(new("the node is starting"))
	}
	return n, nil
}

var incarnationKey = persistence.NodeKey("incarnation")

// nextIncarnation is the time, in nanoseconds, or more where the clock was set back:
// of two processes of a node others take the one with the higher number.
func nextIncarnation(store *persistence.Store, now time.Time, log *slog.Logger) uint64 {
	next := uint64(now.UnixNano())
	v, _, err := store.Get(incarnationKey)
	if len(v) == 8 {
		next = max(next, binary.BigEndian.Uint64(v)+1)
	}
	if err == nil {
		err = store.Do(&persistence.Write{Sets: []persistence.KV{{Key: incarnationKey, Value: binary.BigEndian.AppendUint64(nil, next)}}})
	}
	if err != nil { // it matters only where the clock is set back
		log.Warn("cannot store the node's incarnation number", "err", err)
	}
	return next
}

// Serve starts what serves topics, and returns when it does. A node of a cluster
// waits for as many others as are needed, until ctx ends; Status says for whom.
func (n *Node) Serve(ctx context.Context) error {
	if n.servesTopics() {
		if err := n.standbys.Start(ctx, func() error { return n.startInOwnCluster(ctx, n.startBroker) }); err != nil {
			return err
		}
	}
	n.waiting.Store(nil)
	n.forClients.start()
	n.background.start()
	n.recordOwner()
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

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
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/acl"
	"github.com/sluicehq/sluice/runtime/internal/audit"
	"github.com/sluicehq/sluice/runtime/internal/certs"
	"github.com/sluicehq/sluice/runtime/internal/dlq"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/sasl"
	"github.com/sluicehq/sluice/runtime/internal/scrub"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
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
}

// Node runs agents over one store.
type Node struct {
	opt     Options
	store   *persistence.Store
	tree    *supervise.Tree
	started time.Time
	// incarnation tells this process of the node from an earlier one.
	incarnation uint64
	meeting     *meeting // nil: the node is alone

	// served is what serves topics; nil before Serve is done, and where the node
	// serves none.
	served  atomic.Pointer[serving]
	waiting atomic.Pointer[string] // what Serve waits for; nil when it is done
	unled   atomic.Bool            // those who could take the node in know of nobody who leads
	topics  *topics
	quotas  *kafka.Quotas
	memory  *kafka.Memory
	// led: there was a moment at which all partitions that should led.
	led atomic.Bool
	// autoCreate says whether topics come into being when they are asked for.
	autoCreate atomic.Bool

	afterRestore afterRestore
	deadLetters  *dlq.Service
	scrub        atomic.Pointer[scrub.Scrubber] // nil while there is none

	certs *certs.Watcher
	taps  *tap.Hub

	faults   *faults.Registry
	chaos    *faults.Cluster
	slowDisk *faults.SlowDisk

	audit  *audit.Log // may be nil
	access *httpauth.Guard
	peers  *peerhttp.Network

	authorizer *acl.Authorizer // nil without authorizer.class.name
	sasl       sasl.Node

	changing sync.Mutex // one deployment at a time
	mu       sync.Mutex // what is below
	agents   map[string]*agent.Agent
	deployed map[string]*topologies.Topology
	draining bool
}

var _ admin.Node = (*Node)(nil)

// Start opens a node and has it serve. Where it is alone that takes well under a
// second unless the store was not closed in order.
func Start(o Options) (*Node, error) {
	n, err := Open(o)
	if err != nil {
		return nil, err
	}
	if err := n.Serve(context.Background()); err != nil {
		ctx, cancel := context.WithTimeout(context.Background(), answersMax)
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
	started := time.Now()
	n := &Node{
		opt: o, store: store, slowDisk: slowDisk, started: started, incarnation: nextIncarnation(store, started, o.Log),
		agents: map[string]*agent.Agent{}, deployed: map[string]*topologies.Topology{}, certs: certs.NewWatcher(o.Log),
	}
	n.peers = newPeers(n)
	n.taps = tap.NewHub(n.tappable)
	n.deadLetters = dlq.New(o.Config.Name, deadletter.NewStore(o.Config.Dir, store.Cipher()), n.agent, o.Log)
	n.sasl = newSASL(n.metadata, o.Log)
	if aclConfig.Enabled {
		n.authorizer = acl.New(aclConfig, n.metadata)
	}
	if err = n.secureAdminAPI(); err == nil && o.Config.Cluster.On() {
		n.meeting, err = n.meet(system)
	}
	if err == nil {
		n.tree = supervise.NewTree(system, o.Log)
		n.faults = newFaults(n)
		n.audit, err = openAudit(o, n.tree)
	}
	if err != nil {
		n.certs.Close()
		if n.meeting != nil {
			err = errors.Join(err, n.meeting.leave(context.Background()))
		}
		return nil, errors.Join(err, store.Close())
	}
	n.access.Audit = n.audit
	n.chaos = newChaos(n)
	n.topics, n.quotas = &topics{n: n}, kafka.NewQuotas()
	n.memory = kafka.NewMemory(o.Config.Memory.WithDefaults().Budget)
	if n.servesTopics() && !o.Config.Kafka.NoZeroCopy {
		store.EnableZeroCopy()
	}
	if n.servesTopics() {
		n.awaits("the node is starting")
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

// awaits says what the start of the node waits for.
func (n *Node) awaits(format string, args ...any) {
	what := fmt.Sprintf(format, args...)
	n.waiting.Store(&what)
}

// Serve starts what serves topics, and returns when it does. A node of a cluster
// waits for as many others as are needed, until ctx ends; Status says for whom.
func (n *Node) Serve(ctx context.Context) error {
	if n.servesTopics() {
		if err := n.startInOwnCluster(ctx); err != nil {
			return err
		}
	}
	n.waiting.Store(nil)
	n.afterRestore.start(n)
	n.startScrub()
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

// Deploy makes t the running topology of its name. When an agent of it cannot
// start, those already changed go back to what they were.
func (n *Node) Deploy(ctx context.Context, t *topologies.Topology) (topologies.Plan, error) {
	n.changing.Lock()
	defer n.changing.Unlock()
	n.mu.Lock()
	draining, old := n.draining, n.deployed[t.Name]
	n.mu.Unlock()
	if draining {
		return topologies.Plan{}, admin.ErrDraining
	}
	if why := n.waitsFor(); why != "" {
		return topologies.Plan{}, fmt.Errorf("%w: %s", admin.ErrStarting, why)
	}
	plan, err := n.plan(old, t)
	if err != nil {
		return topologies.Plan{}, err
	}
	if err := n.makeTopics(ctx, old, t); err != nil {
		return topologies.Plan{}, err
	}
	if err := n.change(ctx, t.Name, old, t); err != nil {
		if back := n.change(context.WithoutCancel(ctx), t.Name, t, old); back != nil {
			n.opt.Log.Error("cannot restore the previous topology", "topology", t.Name, "err", back)
		}
		return topologies.Plan{}, fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
	}
	n.mu.Lock()
	n.deployed[t.Name] = t
	n.mu.Unlock()
	n.opt.Log.Info("topology deployed", "topology", t.Name, "plan", plan.String())
	n.tellAlone(t)
	return plan, nil
}

// change brings the agents of old to what next says. Either may be nil.
func (n *Node) change(ctx context.Context, name string, old, next *topologies.Topology) error {
	if old == nil {
		old = &topologies.Topology{}
	}
	if next == nil {
		next = &topologies.Topology{}
	}
	for i := range next.Agents {
		a := &next.Agents[i]
		if running, ok := n.agent(a.Name); ok {
			if err := running.Apply(ctx, a); err != nil {
				return err
			}
			continue
		}
		started, err := agent.Start(ctx, n.agentEnv(name), a)
		if err != nil {
			return err
		}
		n.mu.Lock()
		n.agents[a.Name] = started
		n.mu.Unlock()
	}
	for i := range old.Agents {
		a := old.Agents[i].Name
		if _, stays := next.Agent(a); stays {
			continue
		}
		n.remove(ctx, a)
	}
	return nil
}

// remove ends an agent, if it runs.
func (n *Node) remove(ctx context.Context, name string) {
	running, ok := n.agent(name)
	if !ok {
		return
	}
	running.Remove(ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.agents, name)
}

func (n *Node) agentEnv(topology string) agent.Env {
	return agent.Env{
		Topology: topology, Store: n.store, Tree: n.tree, Log: n.opt.Log, Dir: n.opt.Config.Dir,
		DeadLetters: n.deadLetters.Store(),
		AllowExec:   n.opt.Config.AllowExec, Fatal: n.opt.Fatal, Topics: n.sinkTopics(), Cluster: n.insideAddr(), Inside: n.inside,
		Taps: n.taps,
	}
}

func (n *Node) agent(name string) (*agent.Agent, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	a, ok := n.agents[name]
	return a, ok
}

// Undeploy stops and forgets the topology called name. What its durable
// channels hold stays on disk.
func (n *Node) Undeploy(ctx context.Context, name string) error {
	n.changing.Lock()
	defer n.changing.Unlock()
	n.mu.Lock()
	old := n.deployed[name]
	n.mu.Unlock()
	if old == nil {
		return fmt.Errorf("%w: topology %s", admin.ErrNotFound, name)
	}
	if err := n.change(ctx, name, old, nil); err != nil {
		return err
	}
	n.mu.Lock()
	delete(n.deployed, name)
	n.mu.Unlock()
	return nil
}

// Status is how the node is now.
func (n *Node) Status() admin.Status { return n.statusWith(n.kafkaStatus()) }

func (n *Node) statusWith(kafka *admin.KafkaStatus) admin.Status {
	n.mu.Lock()
	agents := make([]*agent.Agent, 0, len(n.agents))
	for _, a := range n.agents {
		agents = append(agents, a)
	}
	s := admin.Status{
		Node: n.opt.Config.Name, Version: n.opt.Version, PID: os.Getpid(), Dir: n.opt.Config.Dir,
		Started: n.started, Draining: n.draining, Insecure: n.opt.Config.InsecurePublic,
	}
	n.mu.Unlock()
	slices.SortFunc(agents, func(a, b *agent.Agent) int { return strings.Compare(a.Name(), b.Name()) })
	for _, a := range agents {
		st := a.Status()
		s.Agents = append(s.Agents, st)
		s.Ledger.Add(st.Ledger)
	}
	s.Store.Writable, s.Store.EncryptionKey = true, n.encryptionKey()
	if err := n.store.Writable(); err != nil {
		s.Store.Writable, s.Store.Reason = false, err.Error()
	}
	for _, d := range n.store.Doubts() {
		s.Store.InDoubt = append(s.Store.InDoubt, d.String())
	}
	figures, err := n.store.Figures()
	if err != nil {
		n.opt.Log.Warn("cannot read the store's size", "err", err)
	}
	s.Store.FreeBytes, s.Store.Badger = figures.Free, admin.Badger(figures.Badger)
	s.Waiting, s.Fenced, s.Failed = n.waitsFor(), n.fencedOff(), n.failedBrokerActor()
	if b := n.Broker(); b != nil {
		s.Problems = problemsOf(b, b.Node())
	}
	s.Kafka, s.Audit = kafka, n.auditStatus()
	s.DeadLetterQueues = n.deadLetters.Queues()
	s.Warnings = slices.Concat(faultWarnings(n.chaos.Local), n.accessWarnings(), n.heldPartitions(), deadLetterWarnings(s.DeadLetterQueues), stagedWarnings(s.Dir, s.Agents))
	return s
}

// ActorTree is the supervision tree.
func (n *Node) ActorTree() admin.ActorNode {
	root := admin.ActorNode{Name: n.opt.Config.Name, Path: "", Kind: "node", State: agent.Running, Since: n.started}
	at := map[string]int{}
	live, ended := n.tree.Snapshot()
	for _, sum := range ended {
		root.Ended = append(root.Ended, actorNode(sum))
	}
	for _, p := range live {
		node := actorNode(p)
		if parent := parentOf(p.Path); parent != "" {
			if i, ok := at[parent]; ok {
				root.Children[i].Children = append(root.Children[i].Children, node)
				continue
			}
		}
		at[p.Path] = len(root.Children)
		root.Children = append(root.Children, node)
	}
	return root
}

// parentOf is the agent of a part ("agent/a1" of "agent/a1/sink/k1"), or the
// broker.
func parentOf(path string) string {
	if strings.HasPrefix(path, "broker/") {
		return "broker"
	}
	parts := strings.SplitN(path, "/", 3)
	if len(parts) < 3 {
		return ""
	}
	return parts[0] + "/" + parts[1]
}

func actorNode(p supervise.Part) admin.ActorNode {
	node := admin.ActorNode{
		Name: p.Path[strings.LastIndexByte(p.Path, '/')+1:], Path: p.Path, Kind: p.Kind, State: agent.State(p.State), Reason: p.Remark,
		Since: p.Since, Restarts: int64(p.Restarts), Failure: p.Reason, FailedAt: p.FailedAt, RetryAt: p.RetryAt,
		Mailbox: int(p.Mailbox), Messages: p.Messages, BusySeconds: p.Busy.Seconds(), Client: (*admin.ActorClient)(p.Client),
	}
	if p.State == supervise.Backoff || p.State == supervise.Failed {
		node.Reason = p.Reason
	}
	node.Reason, node.Failure = topologies.Redact(node.Reason), topologies.Redact(node.Failure)
	node.Stack = topologies.Redact(p.Stack)
	return node
}

// InspectActor is the part of the tree at path.
func (n *Node) InspectActor(path string) (admin.ActorNode, error) {
	var found *admin.ActorNode
	n.ActorTree().Walk(func(node admin.ActorNode, _ int) {
		if node.Path == path {
			found = &node
		}
	})
	if found == nil {
		return admin.ActorNode{}, fmt.Errorf("%w: actor %s", admin.ErrNotFound, path)
	}
	return *found, nil
}

// RestartActor starts the actor at path anew, also one that was given up.
func (n *Node) RestartActor(path string) error {
	return n.disturb(func() error { return n.tree.Restart(path) })
}

// KillActor makes the actor at path fail; its supervisor heals that.
func (n *Node) KillActor(path string) error {
	return n.disturb(func() error { return n.tree.Kill(path, "killed on purpose") })
}

func (n *Node) disturb(do func() error) error {
	if !n.opt.Config.AllowChaos {
		return admin.ErrNoChaos
	}
	err := do()
	if errors.Is(err, supervise.ErrNoPart) {
		return fmt.Errorf("%w: %w", admin.ErrNotFound, err)
	}
	return err
}

// quiet passes on what protoactor logs as warnings: its supervision is ours.
type quiet struct{ slog.Handler }

func (q quiet) Enabled(ctx context.Context, l slog.Level) bool {
	return l >= slog.LevelWarn && q.Handler.Enabled(ctx, l)
}

func (q quiet) WithAttrs(a []slog.Attr) slog.Handler { return quiet{q.Handler.WithAttrs(a)} }

func (q quiet) WithGroup(g string) slog.Handler { return quiet{q.Handler.WithGroup(g)} }

package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/controller"
	sinks "github.com/sluicehq/sluice/actors/sink/builtin"
	sources "github.com/sluicehq/sluice/actors/source/builtin"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/pipeline/stopreport"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/dlq"
	"github.com/sluicehq/sluice/runtime/internal/registry/declared"
	"github.com/sluicehq/sluice/topologies"
)

// agentHost runs the node's agents, and changes them as deployments say. It owns their taps,
// dead letters and identities.
//
// Only its methods take its locks, changing before mu. An agent starts, changes or is removed only under
// changing, and none starts once draining is set. mu is never held during a call to an agent.
type agentHost struct {
	env         *environment
	cluster     *membership
	kafka       insideDialer
	schemas     *schemaService
	topics      *topics
	Taps        *tap.Hub
	DeadLetters *dlq.Service
	identities  *agent.Identities
	stops       stopreport.Log
	idle        idleChannels
	// claimed are the topologies that run, with the agents of other nodes too. Under changing.
	claimed map[string]*topologies.Topology

	// interrupted ends when a stop waits no longer for the deployment under way.
	interrupted context.Context
	interrupt   context.CancelFunc

	changing        sync.Mutex // one deployment at a time
	mu              sync.Mutex // what is below
	agents          map[string]*agent.Agent
	deployed        map[string]*topologies.Topology
	draining        bool
	local           map[string]localTopology // by name; changed under both locks
	lostByInterrupt error                    // what the interrupted deployment has lost
}

// insideDialer connects the Kafka clients among the agents to their own cluster.
type insideDialer interface {
	insideAddr() string
	inside(address string) net.Conn
}

func newAgentHost(env *environment, cluster *membership, topics *topics, schemas *schemaService, kafka insideDialer) *agentHost {
	h := &agentHost{
		env: env, cluster: cluster, kafka: kafka, schemas: schemas, topics: topics,
		agents: map[string]*agent.Agent{}, deployed: map[string]*topologies.Topology{}, local: map[string]localTopology{},
	}
	h.interrupted, h.interrupt = context.WithCancel(context.Background())
	h.Taps = tap.NewHub(h.tappable)
	h.DeadLetters = dlq.New(env.Config.Name, deadletter.NewStore(env.Config.Dir, env.store.Cipher()), h.Agent, env.Log)
	h.identities, h.claimed = agent.OpenIdentities(env.Config.Dir, h.DeadLetters.Store(), env.store.Logs()...), map[string]*topologies.Topology{}
	h.Taps.Schemas, h.DeadLetters.Schemas = schemas.decoder, schemas.decoder
	return h
}

// running returns the agents, sorted by name, and whether the node is stopping.
func (h *agentHost) running() (agents []*agent.Agent, draining bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(h.agents)) {
		agents = append(agents, h.agents[name])
	}
	return agents, h.draining
}

func (h *agentHost) stopping() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.draining
}

// topology returns what runs of a topology, or nil, and whether the node is stopping.
func (h *agentHost) topology(name string) (t *topologies.Topology, draining bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.deployed[name], h.draining
}

// refuseChanges waits for the deployment under way. Further ones wait for unlock, and then fail.
func (h *agentHost) refuseChanges() (unlock func()) {
	h.changing.Lock()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.draining = true
	return h.changing.Unlock
}

// Deploy makes t the running topology of its name. When an agent of it cannot
// start, those already changed go back to what they were.
func (h *agentHost) Deploy(ctx context.Context, t *topologies.Topology) (topologies.Plan, error) {
	h.changing.Lock()
	defer h.changing.Unlock()
	if h.cluster.fence().Set() {
		old, _ := h.topology(t.Name)
		h.suspend(ctx, t)
		return h.diff(old, t)
	}
	return h.deployLocal(ctx, t)
}

// deployLocal is Deploy without a fence. Its caller holds h.changing.
func (h *agentHost) deployLocal(ctx context.Context, t *topologies.Topology) (topologies.Plan, error) {
	plan, err := h.deploy(ctx, t)
	if err == nil {
		h.schemas.backlog.Remove(t.Name)
	} else if outage := err; declared.Postpones(ctx, outage) {
		rest := *t
		rest.Schemas = nil
		if plan, err = h.deploy(ctx, &rest); err == nil {
			h.schemas.backlog.Add(t, outage)
		}
	}
	if err == nil {
		h.setLocal(localTopology{Topology: t})
	}
	return plan, err
}

func (h *agentHost) deploy(ctx context.Context, t *topologies.Topology) (topologies.Plan, error) {
	old, draining := h.topology(t.Name)
	if draining {
		return topologies.Plan{}, admin.ErrDraining
	}
	if why := h.cluster.waitsFor(); why != "" {
		return topologies.Plan{}, fmt.Errorf("%w: %s", admin.ErrStarting, why)
	}
	if len(t.Selectors()) > 0 {
		return topologies.Plan{}, fmt.Errorf("%w: it places agents on edge hosts, so give it to their cluster with sluice deploy", admin.ErrBadConfig)
	}
	ctx, cancel := h.interruptible(ctx)
	defer cancel()
	plan, err := h.plan(ctx, old, t)
	if err != nil {
		return topologies.Plan{}, err
	}
	if err := h.declare(ctx, old, t); err != nil {
		return topologies.Plan{}, err
	}
	if t, err = h.runOrRestore(ctx, old, t, func(string) bool { return true }); err != nil {
		return topologies.Plan{}, err
	}
	h.mu.Lock()
	h.deployed[t.Name] = t
	h.mu.Unlock()
	h.env.Log.Info("topology deployed", "topology", t.Name, "plan", plan.String())
	h.tellAlone(t)
	return plan, nil
}

// interruptible returns the context of a change that a stop may have to wait for.
func (h *agentHost) interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	unbind := context.AfterFunc(h.interrupted, cancel)
	return ctx, func() {
		unbind()
		cancel()
	}
}

// changeOrRestore is change, which goes back to old if it fails.
func (h *agentHost) changeOrRestore(ctx context.Context, old, next *topologies.Topology) error {
	h.stops.Begin(next.Name)
	err := h.change(ctx, next.Name, old, next)
	if err == nil {
		return nil
	}
	if back := h.change(context.WithoutCancel(ctx), next.Name, next, old); back != nil {
		h.env.Log.Error("cannot restore the previous topology", "topology", next.Name, "err", back)
	}
	return fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
}

// change brings the agents of old to what next says. Either may be nil.
func (h *agentHost) change(ctx context.Context, name string, old, next *topologies.Topology) error {
	ctx, cancel := h.interruptible(ctx)
	defer cancel()
	if old == nil {
		old = &topologies.Topology{}
	}
	if next == nil {
		next = &topologies.Topology{}
	}
	h.releaseRenamed(ctx, old, next)
	defer h.idle.setStarting("")
	for i := range next.Agents {
		a := &next.Agents[i]
		if running, ok := h.Agent(a.Name); ok {
			if err := running.Apply(ctx, a); err != nil {
				return err
			}
			continue
		}
		if err := h.checkStateIsFree(a); err != nil {
			return err
		}
		h.idle.setStarting(a.StateName())
		started, err := agent.Start(ctx, h.agentEnv(name, a.Name), a)
		if err != nil {
			return err
		}
		h.mu.Lock()
		h.agents[a.Name] = started
		h.mu.Unlock()
	}
	for i := range old.Agents {
		a := old.Agents[i].Name
		if _, stays := next.Agent(a); stays {
			continue
		}
		h.remove(ctx, a)
	}
	return nil
}

// remove ends an agent, if it runs.
func (h *agentHost) remove(ctx context.Context, name string) {
	running, ok := h.Agent(name)
	if !ok {
		return
	}
	if h.cluster.fence().Set() {
		running.Abort(ctx)
	} else {
		running.Remove(ctx)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.agents, name)
}

func (h *agentHost) agentEnv(topology, name string) agent.Env {
	topics := h.sinkTopics(name)
	env := agent.Env{
		Kinds:    agent.Kinds{Sources: sources.Kinds(), Sinks: sinks.Kinds(topics)},
		Topology: topology, Store: h.env.store, Tree: h.env.tree, Log: h.env.Log, Dir: h.env.Config.Dir,
		DeadLetters: h.DeadLetters.Store(), Identities: h.identities, Drain: h.env.Config.Drain,
		AllowExec: h.env.Config.AllowExec, Fatal: h.env.Fatal, Cluster: h.kafka.insideAddr(), Inside: h.kafka.inside,
		Taps: h.Taps, Schemas: h.schemas.decoder, Account: h.env.Account,
		Lost:    func(loss error) { h.noteLoss(topology, loss) },
		Pauses:  sharedPauses{h.cluster, topology},
		Lineage: func() lineage.Lineage { return cmp.Or(h.cluster.metadata(), new(controller.Image)).Lineage() },
	}
	if topics != nil {
		env.IsOwnCluster = topics.Here
	}
	return env
}

// An agentFinder returns the agent of a name, if it runs on this node.
type agentFinder func(name string) (*agent.Agent, bool)

// Agent finds a running agent.
func (h *agentHost) Agent(name string) (*agent.Agent, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	a, ok := h.agents[name]
	return a, ok
}

// Undeploy stops and forgets the topology called name. What its durable
// channels hold stays on disk.
func (h *agentHost) Undeploy(ctx context.Context, name string) error {
	h.changing.Lock()
	defer h.changing.Unlock()
	old, _ := h.topology(name)
	if old == nil && !h.local[name].suspended {
		return fmt.Errorf("%w: topology %s", admin.ErrNotFound, name)
	}
	gone := &topologies.Topology{Name: name}
	if old != nil {
		gone.Origin = old.Origin
	}
	if _, err := h.runOrRestore(ctx, old, gone, nil); err != nil {
		return err
	}
	h.schemas.backlog.Remove(name)
	h.mu.Lock()
	delete(h.deployed, name)
	delete(h.local, name)
	h.mu.Unlock()
	return nil
}

func (h *agentHost) agentDefinitions() (agents []topologies.Agent) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.deployed {
		agents = append(agents, t.Agents...)
	}
	return agents
}

func (h *agentHost) tappable() []tap.Component {
	agents, _ := h.running()
	var list []tap.Component
	for _, a := range agents {
		list = append(list, tap.ComponentsOf(h.env.Config.Name, a.Components.Definition())...)
	}
	return list
}

// deadLetterWarnings names the queues that are full or unreadable. They do not make the node
// unready; a component that one holds up does.
func deadLetterWarnings(queues []admin.DeadLetterQueue) (reasons []admin.Reason) {
	for _, q := range queues {
		if problem := q.Problem(); problem != "" {
			reasons = append(reasons, admin.Reason{Part: "agent/" + q.Agent + "/" + q.Category + "/" + q.Component, State: agent.Running, Reason: problem})
		}
	}
	return reasons
}

// stopWarnings say what recent deployments have left undelivered.
func stopWarnings(stops *stopreport.Log, queues []admin.DeadLetterQueue) (reasons []admin.Reason) {
	texts := stops.Recent(slices.ContainsFunc(queues, func(q admin.DeadLetterQueue) bool { return q.Letters > 0 }))
	for _, path := range slices.Sorted(maps.Keys(texts)) {
		reasons = append(reasons, admin.Reason{Part: path, State: agent.Running, Reason: texts[path]})
	}
	return reasons
}

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Kinds are the built-in sources and sinks, from actors/source/builtin and actors/sink/builtin.
type Kinds struct {
	Sources source.Kinds
	Sinks   sink.Kinds
}

// Env is what an agent gets from its node.
type Env struct {
	Topology  string // the definition it belongs to
	Store     *persistence.Store
	Tree      *supervise.Tree
	Log       *slog.Logger
	Dir       string // of the node; the agent keeps its small files below
	AllowExec bool
	Fatal     func(error) // ends the node
	Kinds     Kinds
	// IsOwnCluster reports whether Kafka servers, host:port with commas, are nodes of the cluster
	// that the kafka sinks in Kinds write to directly. It is nil if there is none.
	IsOwnCluster func(servers string) bool
	// Cluster is where Kafka clients reach the node, host:port; "" where they do not.
	Cluster string
	// Lineage returns that of the cluster. It may be nil.
	Lineage func() lineage.Lineage
	// Inside leads Kafka clients among the parts to the node itself; nil: it serves
	// no topics.
	Inside clientprops.Inside
	// Taps has the components' tap points; nil: they cannot be tapped.
	Taps *tap.Hub
	// Schemas decodes records for the sinks; nil: there is no registry.
	Schemas *schema.Decoder
	// DeadLetters are the queues in Dir; nil: the agent opens its own.
	DeadLetters *deadletter.Store
	// Account, unless nil, is called while Status has the final counts of a component that
	// stops, and again when it is gone, before another takes its name.
	Account func(status func() Status)
	// Lost, if set, is told of the events that Apply, Remove, Handover and Abort lose,
	// or move from a memory channel to the dead letters.
	Lost func(error)
	// Pauses, unless nil, carries pauses to the node that runs the agent next.
	Pauses SharedPauses
	// Identities, unless nil, knows the names of removed channels and sinks that were renamed before.
	Identities *Identities
	// Drain is how long the sinks of a removed channel may fail before it stops; 0 is 15 seconds.
	Drain time.Duration
}

// Agent builds the parts of one agent, changes them and stops them. Its
// methods block; they are for goroutines that are not actors.
type Agent struct {
	env      Env
	name     string
	identity topologies.Identity
	pid      *actor.PID
	started  time.Time

	changing sync.Mutex // one change at a time
	mu       sync.Mutex // what is below
	now      *topologies.Agent
	halted   bool
	renaming bool // see Handover
	channels map[string]channelPart
	sinks    map[string]sinkPart // by sink or group
	sources  map[string]sourcePart
	gone     []ChannelStatus // do not run any more; what they held has a place in the ledger
	paused   pauses          // changed under both locks
	removed  removedChannels

	carried int64 // events that were staged for S3 when the agent started
	losses  stagingLosses

	emptying   sync.Mutex    // held while memory channels become dead letters; after changing, before mu
	leftBehind error         // by its stop, under emptying
	emptied    chan struct{} // closed when Stop has set leftBehind
	emptiedBy  time.Time     // until when LeftBehind waits for that, under mu; zero: it does not

	afterDrain   map[string]sourcePart // the sources that Drain has left running, under changing; nil before it
	endedInDrain <-chan struct{}       // closed when the other sources have ended, under changing
	lostInDrain  error                 // by those, once they have
	stopped      bool                  // under changing

	fields atomic.Pointer[fieldsWanted] // set before any part starts
}

type channelPart struct {
	ref  channel.Ref
	spec *channel.Spec
	kind string
}

// awaitRemote returns when a Kafka channel that has ended has left its group, or
// when ctx ends: it goes on leaving then, and who cannot be reached is not waited
// for.
func (p channelPart) awaitRemote(ctx context.Context, log *slog.Logger) {
	if p.spec.Remote == nil {
		return
	}
	left := make(chan struct{})
	task.Go(task.Logged(log, "channel shutdown"), func() {
		defer close(left)
		p.spec.Remote.AwaitEnd()
	})
	_ = task.Wait(ctx, left)
}

type sinkPart struct {
	ref     sink.Ref
	spec    *sink.Spec
	group   string // "" for a sink of its own
	kinds   []*kinds.Kind
	uploads []uploadCount // by member, under Agent.mu
}

type sourcePart struct {
	ref  source.Ref
	spec *source.Spec
	kind string
	to   []string
}

// Start runs a, or says why it cannot.
func Start(ctx context.Context, env Env, a *topologies.Agent) (*Agent, error) {
	if env.DeadLetters == nil {
		env.DeadLetters = deadletter.NewStore(env.Dir, env.Store.Cipher())
	}
	g := &Agent{
		env: env, name: a.Name, identity: a.Identity, started: time.Now(), emptied: make(chan struct{}),
		now:      &topologies.Agent{Name: a.Name, Compat: a.Compat, Identity: a.Identity},
		channels: map[string]channelPart{}, sinks: map[string]sinkPart{}, sources: map[string]sourcePart{},
	}
	var err error
	if g.paused, err = loadPauses(env, a); err != nil {
		return nil, fmt.Errorf("start agent %s: read which components are paused: %w", a.Name, err)
	}
	g.carried = g.stagedOrWarn().total()
	lives := new(int)
	props := env.Tree.Props("agent", supervise.Default, func() actor.Actor {
		return &Actor{lives: lives, rebuild: func() { task.Go(env.Tree.Owner("agent/"+a.Name), g.rebuild) }}
	})
	system := env.Tree.System()
	pid, err := system.Root.WithGuardian(env.Tree.Guardian()).SpawnNamed(props, "agent/"+a.Name)
	if err != nil {
		return nil, fmt.Errorf("start agent %s: %w", a.Name, err)
	}
	g.pid = pid
	if err := g.Apply(ctx, a); err != nil {
		g.Stop(ctx)
		return nil, err
	}
	return g, nil
}

// Name of the agent.
func (g *Agent) Name() string { return g.name }

// Definition is what the agent runs.
func (g *Agent) Definition() *topologies.Agent {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.now
}

// change runs wanted, and the removed channels that still drain. Under changing.
func (g *Agent) change(ctx context.Context, wanted *topologies.Agent) error {
	if err := g.env.Kinds.checkKnown(wanted); err != nil {
		return err
	}
	if g.env.IsOwnCluster != nil {
		if err := topologies.CheckKafkaLoops(wanted, g.env.IsOwnCluster); err != nil {
			return err
		}
	}
	old := g.Definition()
	next, removed := g.withRemoved(old, wanted)
	if next.StateName() != g.StateName() {
		return fmt.Errorf("agent %s runs with the state of %s, not of %s", g.name, g.StateName(), next.StateName())
	}
	fate := fates(topologies.Diff(&topologies.Topology{Agents: []topologies.Agent{*old}}, &topologies.Topology{Agents: []topologies.Agent{*next}}))
	for i := range next.Sinks { // one that is alone at its channel may promise more
		c := &next.Sinks[i]
		if fate[kinds.Sink][c.Name] == topologies.Keep && sole(old, c) != sole(next, c) {
			fate[kinds.Sink][c.Name] = topologies.Restart
		}
	}
	specs, err := g.channelSpecs(next, fate[kinds.Channel])
	if err != nil {
		return err
	}
	g.mu.Lock()
	before := map[string]sourcePart{}
	for name, p := range g.sources {
		before[p.spec.Identity.StateOr(name)] = p
	}
	g.removed.wanted = wanted
	g.removed.byName = removed
	abandoned := g.abandonedLogs(old, next, specs)
	g.mu.Unlock()
	defer g.forgetStopped()
	if err := g.haltParts(ctx, fate, abandoned); err != nil {
		return err
	}
	g.mu.Lock()
	g.now, g.paused = next, g.paused.renamedIn(next)
	g.removed.releaseNames()
	g.mu.Unlock()
	started, err := g.startParts(next, fate, specs, before)
	if err != nil {
		return err
	}
	g.mu.Lock()
	g.findLeft()
	unpublished := g.holdRowFiles()
	g.mu.Unlock()
	g.reportLoss(unpublished)
	g.prunePauses(next, g.sharePauses)
	g.warnOfFlumeBacklogs(next)
	g.awaitOpen(ctx, started)
	return nil
}

// openMax is how long whoever starts an agent waits for its sources to listen.
const openMax = 10 * time.Second

// awaitOpen returns when sources can be reached and sinks have started. One that takes longer shows
// where its state does; that is no reason to undo the rest.
func (g *Agent) awaitOpen(ctx context.Context, sources []source.Ref) {
	bounded, cancel := context.WithTimeout(ctx, openMax)
	defer cancel()
	for _, s := range sources {
		if s.AwaitOpen(bounded) != nil {
			g.env.Log.Warn("source is not open yet", "source", s.Name())
		}
	}
	g.mu.Lock()
	sinks := maps.Clone(g.sinks)
	g.mu.Unlock()
	for _, p := range sinks {
		if p.ref.AwaitOpen(bounded) != nil {
			g.env.Log.Warn("sink is not open yet", "sink", p.ref.Name())
		}
	}
}

// checkKnown says what of a cannot run at all.
func (k Kinds) checkKnown(a *topologies.Agent) error {
	var errs []error
	refuse := func(c topologies.Component, what string) {
		name := ""
		if c.Kind != nil {
			name = c.Kind.Name
		}
		errs = append(errs, fmt.Errorf("%s: %s %s: type %q cannot run", c.Pos, what, c.Name, name))
	}
	for _, c := range a.Sources {
		if !k.Sources.Has(c.Kind) {
			refuse(c, "source")
		}
	}
	for _, c := range a.Sinks {
		if !k.Sinks.Has(c.Kind) {
			refuse(c, "sink")
		}
	}
	for _, c := range a.Channels {
		if channelMaker(c.Kind) == nil {
			refuse(c, "channel")
		}
	}
	return errors.Join(errs...)
}

func ends(a topologies.Action) bool { return a == topologies.Stop || a == topologies.Restart }

func begins(a topologies.Action) bool { return a == topologies.Start || a == topologies.Restart }

// haltParts stops what goes: sources first, so that nothing new comes, then
// sinks, then channels. Meanwhile Status answers.
func (g *Agent) haltParts(ctx context.Context, fate map[kinds.Category]map[string]topologies.Action, abandonedLogs []string) error {
	g.mu.Lock()
	sources, sinks, channels := maps.Clone(g.sources), maps.Clone(g.sinks), maps.Clone(g.channels)
	g.mu.Unlock()
	for _, p := range sinks { // a source that stops waits for its batches to be settled
		defer p.ref.SuspendLinger()()
	}
	for name, p := range sources {
		if ends(fate[kinds.Source][name]) {
			events, err := g.endSource(ctx, p)
			if err != nil {
				return fmt.Errorf("stop source %s: %w", name, err)
			}
			g.reportLoss(g.inputLeft(events, lettersAtStop(p)))
			forget(g, g.sources, name)
		}
	}
	draining, cancel := context.WithTimeout(ctx, haltMax)
	defer cancel()
	g.drainEnding(draining, fate[kinds.Channel], channels, sinks)
	g.drainLogs(draining, abandonedLogs)
	for name, p := range sinks {
		goes := false
		for _, m := range p.spec.Members {
			goes = goes || ends(fate[kinds.Sink][m.Name])
		}
		if !goes {
			continue
		}
		for _, m := range p.spec.Members { // the others of a group start anew with it
			if fate[kinds.Sink][m.Name] == topologies.Keep {
				fate[kinds.Sink][m.Name] = topologies.Restart
			}
		}
		if err := g.end(ctx, p.ref.Halt, p.ref.PID()); err != nil {
			return fmt.Errorf("stop sink %s: %w", name, err)
		}
		forget(g, g.sinks, name)
	}
	for name, p := range channels {
		if ends(fate[kinds.Channel][name]) {
			events := g.emptyAtChange(name, p)
			g.account()
			if err := g.end(ctx, nil, p.ref.PID()); err != nil {
				return fmt.Errorf("stop channel %s: %w", name, err)
			}
			p.awaitRemote(ctx, g.env.Log)
			g.mu.Lock()
			g.lost(name, events)
			delete(g.channels, name)
			g.mu.Unlock()
			g.account()
		}
	}
	return nil
}

func (g *Agent) reportLoss(loss error) {
	if loss != nil && g.env.Lost != nil {
		g.env.Lost(loss)
	}
}

// forget takes a part that has ended out of parts.
func forget[P any](g *Agent, parts map[string]P, name string) {
	g.account()
	defer g.account()
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(parts, name)
}

func (g *Agent) account() {
	if g.env.Account != nil {
		g.env.Account(g.Status)
	}
}

// drainEnding lets the sinks deliver what the memory channels that go still hold.
func (g *Agent) drainEnding(ctx context.Context, fate map[string]topologies.Action, channels map[string]channelPart, sinks map[string]sinkPart) {
	ending := map[string]channelPart{}
	for name, p := range channels {
		if ends(fate[name]) && !g.removed.isDone(name) {
			ending[name] = p
		}
	}
	g.drainMemory(ctx, ending, sinks)
}

// drainInTime is drainMemory within haltMax.
func (g *Agent) drainInTime(ctx context.Context, channels map[string]channelPart, sinks map[string]sinkPart) {
	ctx, cancel := context.WithTimeout(ctx, haltMax)
	defer cancel()
	g.drainMemory(ctx, channels, sinks)
}

// end halts a part in an orderly way, within haltMax, and stops its actor.
func (g *Agent) end(ctx context.Context, halt func(context.Context) error, pid *actor.PID) error {
	return g.endWithin(ctx, haltMax, halt, pid)
}

func (g *Agent) endWithin(ctx context.Context, limit time.Duration, halt func(context.Context) error, pid *actor.PID) error {
	if halt != nil {
		bounded, cancel := context.WithTimeout(ctx, limit)
		err := halt(bounded)
		cancel()
		if err != nil {
			g.env.Log.Warn("component did not stop in time", "actor", pid.Id, "err", err)
		}
	}
	g.env.Tree.System().Root.Stop(pid)
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), haltMax)
	defer cancel()
	return g.env.Tree.AwaitGone(bounded, pid.Id)
}

// haltMax is how long a part may take to stop by itself.
const haltMax = 15 * time.Second

// rebuild starts all parts anew after the agent's own actor failed: they died
// with it. Each goes on with what it is made of, once its last run is over.
func (g *Agent) rebuild() {
	g.changing.Lock()
	defer g.changing.Unlock()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.halted {
		return
	}
	if err := g.respawn(); err != nil {
		g.env.Log.Error("cannot restart the agent's components", "agent", g.name, "err", err)
	}
}

func (g *Agent) respawn() error {
	under := spawner{g.env.Tree.System(), g.pid}
	for name, p := range g.channels {
		ref, err := channel.Spawn(under, g.env.Tree, p.spec)
		if err != nil {
			return err
		}
		p.ref = ref
		g.channels[name] = p
	}
	for name, p := range g.sinks {
		p.spec.AwaitRun()
		for _, m := range p.spec.Members {
			m.Channel = g.channels[m.Channel.Name()].ref
		}
		ref, err := sink.Spawn(under, p.spec)
		if err != nil {
			return err
		}
		p.ref = ref
		g.sinks[name] = p
	}
	for name, p := range g.sources {
		p.spec.AwaitRun()
		for i, c := range p.spec.Channels {
			p.spec.Channels[i] = g.channels[c.Name()].ref
		}
		ref, err := source.Spawn(under, p.spec)
		if err != nil {
			return err
		}
		p.ref = ref
		g.sources[name] = p
	}
	return nil
}

// Stop ends the agent: sources first, then the sinks deliver what memory
// channels hold and upload what is staged, for as long as ctx allows, then the rest.
// After Drain it only ends what that has left running.
func (g *Agent) Stop(ctx context.Context) { g.stop(ctx, g.drainMemory) }

func (g *Agent) stop(ctx context.Context, drain func(context.Context, map[string]channelPart, map[string]sinkPart)) {
	g.stopWatchingRemoved()
	g.changing.Lock()
	defer g.changing.Unlock()
	if g.stopped {
		return
	}
	g.stopped = true
	sources, sinks, channels := g.halt()
	var left error
	if g.afterDrain != nil {
		left = g.endSources(ctx, g.afterDrain)
		<-g.endedInDrain
		left = errors.Join(g.lostInDrain, left)
	} else {
		left = g.endSources(ctx, sources)
		drain(ctx, channels, sinks)
		g.endSinks(ctx, context.WithoutCancel(ctx), sinks)
	}
	g.emptyAtStop(channels, errors.Join(left, g.lostLines(sources)))
	for _, p := range channels {
		_ = g.end(ctx, nil, p.ref.PID())
		p.awaitRemote(ctx, g.env.Log)
	}
	_ = g.end(ctx, nil, g.pid)
}

// drainMemory waits until the memory channels that have sinks are empty.
func (g *Agent) drainMemory(ctx context.Context, channels map[string]channelPart, sinks map[string]sinkPart) {
	drained := map[string]bool{}
	for _, s := range sinks {
		for _, m := range s.spec.Members {
			name := m.Channel.Name()
			if _, ending := channels[name]; ending && m.Channel.Volatile() && !g.replays(g.now, name) && s.spec.Paused.Swap(false) {
				g.env.Log.Info("paused sink drains a memory channel that stops, whose events would be lost", "agent", g.name, "sink", m.Name)
				defer s.spec.Paused.Store(true)
			}
			drained[name] = drained[name] || !s.spec.Paused.Load()
		}
	}
	for name, c := range channels {
		for drained[name] && c.ref.Volatile() && ctx.Err() == nil { // a later Inspect would fail for an empty channel too
			s, err := c.ref.Inspect(ctx)
			if err != nil {
				g.env.Log.Warn("channel not drained", "channel", name, "err", err)
				break
			}
			if s.Held == 0 {
				break
			}
			backoff.Sleep(ctx, 20*time.Millisecond)
		}
	}
}

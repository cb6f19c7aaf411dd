package agent

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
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
	// Inside leads Kafka clients among the components to the node itself; nil: it serves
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
	// Lost, if set, is told of the events that Apply, Remove, StopForRename and Abort lose,
	// or move from a memory channel to the dead letters.
	Lost func(error)
	// Pauses, unless nil, carries pauses to the node that runs the agent next.
	Pauses SharedPauses
	// Identities, unless nil, knows the names of removed channels and sinks that were renamed before.
	Identities *Identities
	// Drain is how long the sinks of a removed channel may fail before it stops; 0 is 15 seconds.
	Drain time.Duration
}

// Agent starts the components of one agent, changes them and stops them, one change at a time.
// Its methods block; they are for goroutines that are not actors.
//
// Locks are taken in this order: changing, Reporter.emptying, Components.mu.
type Agent struct {
	// Components are what it runs, and Report says how they are doing. Neither waits for the end of a change.
	Components *Components
	Report     *Reporter

	env      *scope
	staging  *staging
	removals removalWatch

	// changing is held for the whole of a change, a pause or a stop, and for each call of the two below.
	changing sync.Mutex
	builder  *builder
	stopper  *stopper
}

// Start runs a, or says why it cannot.
func Start(ctx context.Context, env Env, a *topologies.Agent) (*Agent, error) {
	if env.DeadLetters == nil {
		env.DeadLetters = deadletter.NewStore(env.Dir, env.Store.Cipher())
	}
	paused, err := loadPauses(env, a)
	if err != nil {
		return nil, fmt.Errorf("start agent %s: read which components are paused: %w", a.Name, err)
	}
	sc := &scope{Env: env, name: a.Name, identity: a.Identity}
	g := &Agent{env: sc, Components: newComponents(sc, a, paused), staging: newStaging(sc)}
	g.Report = &Reporter{env: sc, running: g.Components, staging: g.staging, started: time.Now(), emptied: make(chan struct{})}
	if err := g.spawnSupervisor(); err != nil {
		return nil, fmt.Errorf("start agent %s: %w", a.Name, err)
	}
	if err := g.Apply(ctx, a); err != nil {
		g.Stop(ctx)
		return nil, err
	}
	return g, nil
}

func (g *Agent) spawnSupervisor() error {
	g.changing.Lock() // a supervisor that fails at once must not be rebuilt without a builder
	defer g.changing.Unlock()
	name := "agent/" + g.env.name
	tree, starts := g.env.Tree, new(int)
	props := tree.Props("agent", supervise.Default, func() actor.Actor {
		return &Actor{starts: starts, rebuild: func() { task.Go(tree.Owner(name), g.rebuild) }}
	})
	pid, err := tree.System().Root.WithGuardian(tree.Guardian()).SpawnNamed(props, name)
	if err != nil {
		return err
	}
	g.builder = &builder{env: g.env, running: g.Components, staging: g.staging, supervisor: spawner{tree.System(), pid}}
	g.stopper = &stopper{env: g.env, running: g.Components, report: g.Report, staging: g.staging, supervisor: pid}
	return nil
}

// Name of the agent.
func (g *Agent) Name() string { return g.env.name }

// StateName is the name under which the agent's state is stored. It never changes.
func (g *Agent) StateName() string { return g.env.identity.StateOr(g.env.name) }

package sink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/topologies"
)

// Spec is what a sink is made of, and what stays when its actor starts anew.
type Spec struct {
	Agent, Name string // of the sink, or of its group
	Members     []*Member
	Kinds       Kinds
	Processor   string              // kind of the group's processor; "default" for one sink
	Settings    topologies.Settings // of the group, below "processor."
	Compat      bool
	Store       *persistence.Store
	Tree        *supervise.Tree
	Log         *slog.Logger
	// Fatal ends the node: a file could not be synced.
	Fatal func(error)
	// DeadLetters is the file for records that can never be delivered.
	DeadLetters string
	// DeadLetterQueue is that file with its bound, shared with the admin API; nil: an unbounded one.
	DeadLetterQueue *deadletter.Queue
	// Staging is the directory that holds the api.Env.StagingDir of each member.
	Staging string
	// Scratch is the same for api.Env.ScratchDir.
	Scratch string
	// Schemas may be nil.
	Schemas *schema.Decoder
	// Paused keeps the sinks from taking further batches.
	Paused atomic.Bool
	// AgentIdentity says where the state of a renamed agent is.
	AgentIdentity topologies.Identity

	// ---
	runs    runloop.History
	broken  sync.Once // see unsynced
	aside   aside
	flusher flusher
	opened  chan struct{} // closed when the first run has tried to make its sinks
	opening sync.Once
	drain   atomic.Pointer[context.Context] // see Ref.Drain
}

// Member is one sink.
type Member struct {
	Name     string
	Settings topologies.Settings
	Channel  channel.Ref
	Batch    int  // records per delivery
	Replays  bool // see api.Env
	Sole     bool // likewise
	Counters api.Counters
	Tap      *tap.Point // sees what the sink is given; may be nil
	// DeadLetterAfter is how many failed deliveries make an event a dead letter; 0: none do.
	DeadLetterAfter int
	// Identity says where the state of a renamed sink is.
	Identity topologies.Identity

	trouble atomic.Pointer[health.Problem]
	watched atomic.Pointer[watched]      // the current sink, if it watches its destination
	inbox   atomic.Pointer[redriveInbox] // of the latest run behind a topic channel
	merges  merges
}

// StateName is the name under which the sink's state and staged files are stored.
func (m *Member) StateName() string { return m.Identity.StateOr(m.Name) }

// Trouble is nil while the sink works: also of one member of a group whose
// others go on.
func (m *Member) Trouble() *health.Problem {
	if w := m.watched.Load(); w != nil {
		if p := (*w).Problem(); p != nil {
			return p
		}
	}
	return m.trouble.Load()
}

// watched is a sink that knows of trouble before, or during, a delivery.
type watched = api.ProblemReporter

func (m *Member) troubled(err error, now time.Time) {
	m.trouble.Store(health.After(m.trouble.Load(), err, now))
}

// Spawn starts the sink or group under the caller.
func Spawn(ctx channel.Spawner, spec *Spec) (Ref, error) {
	if spec.opened == nil {
		spec.opened = make(chan struct{})
	}
	props := spec.Tree.Props("sink", supervise.Default, func() actor.Actor {
		return &Actor{Spec: spec, loop: runloop.Loop{History: &spec.runs, Run: spec.run, Backoff: rerun, Tree: spec.Tree}}
	})
	pid, err := ctx.SpawnNamed(props, "sink/"+spec.Name)
	if err != nil {
		return Ref{}, fmt.Errorf("spawn sink %s: %w", spec.Name, err)
	}
	return Ref{ctx.ActorSystem(), pid, spec}, nil
}

func (s *Spec) tried() { s.opening.Do(func() { close(s.opened) }) }

// AwaitRun returns when the latest run is over, for whoever changes the Spec of
// a sink whose actor has stopped.
func (s *Spec) AwaitRun() { s.runs.Await() }

// run is one run of a sink.
func (s *Spec) run(ctx context.Context, end context.CancelCauseFunc, self *actor.PID) (err error) {
	d := &drain{Spec: s, self: self, end: end}
	defer task.Recover(func(failure error) {
		err = failure
		end(fmt.Errorf("panic: %v", failure))
		d.drop()
	})
	err = d.run(ctx)
	if crash, ok := errors.AsType[*runloop.Crash](err); ok {
		return (*supervise.Failure)(crash)
	}
	return err
}

func (s *Spec) stagingDir(name string) string { return below(s.Staging, name) }

// below is "" if there is no dir.
func below(dir, name string) string {
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, name)
}

// cipher encrypts what a sink writes into the data directory; nil: nothing.
func (s *Spec) cipher() *encryption.Cipher {
	if s.Store == nil {
		return nil
	}
	return s.Store.Cipher()
}

// admitStaging lets staged data use part of the disk reserve: it is how a channel drains.
func (s *Spec) admitStaging(bytes int) error {
	return s.Store.AdmitAs(persistence.PriorityMaintenance, bytes)
}

func (s *Spec) stateAgent() string { return s.AgentIdentity.StateOr(s.Agent) }

// state reads what the sink with this state name has kept.
func (s *Spec) state(name string) (api.State, error) {
	prefix := persistence.SinkKey(s.stateAgent(), name, "")
	state := api.State{}
	err := s.Store.Scan(prefix, func(key, value []byte) error {
		state[string(key[len(prefix):])] = append([]byte(nil), value...)
		return nil
	})
	return state, err
}

// keys are the entries of the store for state.
func (s *Spec) keys(name string, state api.State) []persistence.KV {
	list := make([]persistence.KV, 0, len(state))
	for what, value := range state {
		list = append(list, persistence.KV{Key: persistence.SinkKey(s.stateAgent(), name, what), Value: value})
	}
	return list
}

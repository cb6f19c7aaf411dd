package source

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// Spec is what a source is made of, and what stays when its actor starts anew.
type Spec struct {
	Agent, Name string
	Settings    topologies.Settings
	Kinds       Kinds
	Channels    []channel.Ref // in the order of the names
	Optional    func(i int) bool
	Dir         string
	Compat      bool
	AllowExec   bool
	Inside      clientprops.Inside // see api.Env
	// Whole is true where one batch is one request: it is never cut.
	Whole    bool
	Store    *persistence.Store
	Tree     *supervise.Tree
	Log      *slog.Logger
	Counters api.Counters
	// DeadLetters is the file for the events that interceptors reject.
	DeadLetters string
	// TapIn and TapOut are before and after the interceptors. They may be nil.
	TapIn, TapOut *tap.Point
	// DeadLetterQueue is that file with its bound, shared with the admin API; nil: an unbounded one.
	DeadLetterQueue *deadletter.Queue
	// Paused holds back what the source reads, and refuses what it is sent.
	Paused atomic.Bool

	// ---
	ledger     ledger
	flights    flights
	activity   activity
	earlier    []*flights // see Follow
	dropped    sync.Map   // rule → *atomic.Int64
	dead       deadCounts
	rejections rejections
	java       jvm.Counters
	runs       runloop.History
	opened     chan struct{} // closed when the first run listens, or needs not, or has ended
	opening    sync.Once
	halted     atomic.Bool                      // it was asked to halt
	watched    atomic.Pointer[watched]          // the running source, if it reports its own trouble
	lastLoser  atomic.Pointer[finish.LineLoser] // outlasts its run
	lister     atomic.Pointer[fileLister]       // likewise, if it lists its files

	remoteWait remoteWait

	// RecordFields names the fields of Kafka records that sinks must tell from headers. It may be nil.
	RecordFields func() []string
	// Routes reports whether a channel or sink places events by a header. It may be nil.
	Routes func(header string) bool
	// AgentIdentity and Identity say where the state of a renamed source is.
	AgentIdentity, Identity topologies.Identity
}

// stateNames returns the names of the agent and the source in the store.
func (s *Spec) stateNames() (agent, name string) {
	return s.AgentIdentity.StateOr(s.Agent), s.Identity.StateOr(s.Name)
}

// key returns the store key for a part of the source's state in the channel with this state name.
func (s *Spec) key(channel, what string) []byte {
	agent, name := s.stateNames()
	return persistence.CheckpointKey(agent, name, channel, what)
}

// Spawner is what Spawn needs of its caller.
type Spawner = channel.Spawner

// Spawn starts the source under the caller.
func Spawn(ctx Spawner, spec *Spec) (Ref, error) {
	if spec.opened == nil {
		spec.opened = make(chan struct{})
	}
	if w := &spec.remoteWait; w.ctx == nil || w.ctx.Err() != nil {
		w.ctx, w.cancel = context.WithCancel(context.Background())
	}
	for _, c := range spec.Channels {
		c.ExpectPuts()
	}
	props := spec.Tree.Props("source", supervise.Default, func() actor.Actor {
		return &Actor{Spec: spec, loop: runloop.Loop{History: &spec.runs, Run: spec.run, Backoff: rerun, Tree: spec.Tree}}
	})
	pid, err := ctx.SpawnNamed(props, "source/"+spec.Name)
	if err != nil {
		return Ref{}, fmt.Errorf("spawn source %s: %w", spec.Name, err)
	}
	return Ref{ctx.ActorSystem(), pid, spec}, nil
}

// JavaCounters are what the source and its parts count themselves if they are Java classes, by group and name.
func (s *Spec) JavaCounters() map[string]map[string]string { return s.java.Groups() }

// AwaitRun returns when the latest run is over, for whoever changes the Spec of
// a source whose actor has stopped.
func (s *Spec) AwaitRun() { s.runs.Await() }

// Follow has a source that comes in the place of before begin only when all that
// one has read is settled, as after a failure: else what memory channels hold would be
// read again. What was in a channel that is gone, or not its own any more, is.
func (s *Spec) Follow(before *Spec) {
	s.activity.follow(&before.activity)
	again := slices.ContainsFunc(before.Channels, func(c channel.Ref) bool {
		return !c.Durable() && !slices.Contains(s.Channels, c)
	})
	for _, f := range slices.Concat(before.earlier, []*flights{&before.flights}) {
		if again {
			f.forget()
		}
		if !f.none() {
			s.earlier = append(s.earlier, f)
		}
	}
}

// run is one run of a source. It begins once all that the one before read is settled.
func (s *Spec) run(ctx context.Context, end context.CancelCauseFunc, self *actor.PID) error {
	ctx = jvm.WithObserver(withCrashes(ctx, end), supervise.ChildObserver{Tree: s.Tree, PID: self})
	ctx = jvm.WithCounters(ctx, &s.java)
	ctx, abort := s.allowFinish(ctx, self)
	defer abort()
	err := s.once(ctx, end, self)
	if crash, ok := errors.AsType[*runloop.Crash](context.Cause(ctx)); ok {
		return (*supervise.Failure)(crash)
	}
	if cause := context.Cause(ctx); err == nil && !errors.Is(cause, runloop.ErrHalted) {
		return cause
	}
	return err
}

// withCrashes lets the goroutines of a run that ctx belongs to end it.
func withCrashes(ctx context.Context, end context.CancelCauseFunc) context.Context {
	return api.WithPanicHandler(ctx, func(reason any, stack []byte) { end(&runloop.Crash{Reason: reason, Stack: stack}) })
}

// once makes the source and lets it read to its end. When it returns nothing
// of it is on its way to a disk any more.
func (s *Spec) once(ctx context.Context, end context.CancelCauseFunc, self *actor.PID) error {
	// What an earlier run has read may still be on its way through a memory
	// channel. Reading goes on where the stored checkpoints are, so they must
	// have come that far.
	if err := s.awaitFlights(ctx, self); err != nil {
		return nil
	}
	s.flights.flush()
	names, required := s.channelNames()
	stateAgent, stateName := s.stateNames()
	have, err := loadCheckpoints(s.Store, stateAgent, stateName, required)
	if err != nil {
		return err
	}
	letters := newDeadLetters(s, self)
	chain, err := interceptor.Chain(s.Settings, interceptor.Env{
		Compat: s.Compat, Log: s.Log, DeadLetters: letters, Faults: s.Tree.Faults(), Malformed: &s.Counters.Malformed, Routes: s.Routes,
	})
	if err != nil {
		return err
	}
	letters.chain = chain
	stopChain, err := interceptor.Start(ctx, chain)
	if err != nil {
		return err
	}
	defer stopChain()
	selector, err := newSelector(s.Settings, names, s.Compat)
	if err != nil {
		return err
	}
	stopSelector, err := startSelector(ctx, selector, s.Log)
	if err != nil {
		return err
	}
	defer stopSelector()
	_, selectsInJava := selector.(*javaSelector)
	s.remoteWait.hasJVM.Store(selectsInJava || slices.ContainsFunc(chain, isJava))
	if _, spreads := selector.(*loadBalancing); spreads {
		if err := have.level(s.Store, stateAgent, stateName); err != nil {
			return err
		}
	}
	src, err := s.Kinds.New(s.Settings, api.Env{
		Log: s.Log, Agent: s.Agent, Name: s.Name, Dir: s.Dir, Compat: s.Compat, AllowExec: s.AllowExec, Inside: s.Inside,
		Checkpoints: have.perStream(), Counters: &s.Counters, RecordFields: s.RecordFields, StateName: stateName,
	})
	if err != nil {
		return err
	}
	m := &made{src}
	s.Tree.System().Root.Send(self, m)
	defer s.watch(src)()
	defer s.watchFiles(src)()
	defer s.openWhenUp(ctx, m, self)()
	e := &emitter{
		Spec: s, self: self, stored: have, keys: map[string][][]byte{},
		window: make(chan struct{}, windowMax), stopped: end, chain: chain, letters: letters, selector: selector,
		putters: make(chan *putter, puttersMax), rejectionLog: rate.Sometimes{Interval: deadLetterLogInterval},
	}
	e.settled = e.settle
	for _, name := range s.Settings.List("interceptors") {
		e.rules = append(e.rules, "interceptor "+name)
	}
	defer e.close()
	err = func() error {
		defer e.startPipeline(ctx)()
		return src.Run(ctx, e)
	}()
	for range windowMax { // every put has been answered
		e.window <- struct{}{}
	}
	return err
}

func (s *Spec) open() { s.opening.Do(func() { close(s.opened) }) }

// openWhenUp tells the actor when the source has started. The answer ends the wait.
func (s *Spec) openWhenUp(ctx context.Context, m *made, self *actor.PID) (end func()) {
	ctx, end = context.WithCancel(ctx)
	task.Go(s.Tree.Owner(self.Id), func() {
		if awaitUp(ctx, m.source) {
			s.Tree.System().Root.Send(self, opened{m})
		}
	})
	return end
}

func (s *Spec) awaitFlights(ctx context.Context, self *actor.PID) error {
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if s.awaitSettled(short) == nil {
		return nil
	}
	s.open() // who reads again does not listen
	s.Tree.Note(self, stateBackoff, "waiting for sinks to commit the events read before the restart", 0)
	err := s.awaitSettled(ctx)
	s.Tree.Note(self, stateRunning, "", 0)
	return err
}

// awaitSettled returns when nothing is on its way any more, or ctx ends.
func (s *Spec) awaitSettled(ctx context.Context) error {
	for _, f := range s.earlier {
		if err := f.wait(ctx); err != nil {
			return err
		}
	}
	return s.flights.wait(ctx)
}

// channelNames returns the names of all channels, and the state names of the required ones.
func (s *Spec) channelNames() (names, required []string) {
	for i, c := range s.Channels {
		names = append(names, c.Name())
		if s.Optional == nil || !s.Optional(i) {
			required = append(required, c.StateName())
		}
	}
	return names, required
}

// writeLags writes the checkpoints of channels that got nothing of a batch. It does
// not wait: until that is on disk the batches are merely read again and skipped.
func (s *Spec) writeLags(lags map[string]flight) {
	w := new(persistence.Write)
	submit := func() {
		w.Done = func(err error) {
			if err != nil {
				s.Log.Warn("cannot write source checkpoints", "err", err)
			}
		}
		s.Store.Submit(w)
		w = new(persistence.Write)
	}
	for stream, f := range lags {
		if len(w.Sets)+len(w.Deletes) >= lagsAtOnce {
			submit()
		}
		for _, c := range f.behind {
			lagKey := s.key(c, keyLag+stream)
			if f.at.Gone {
				w.Deletes = append(w.Deletes, lagKey, s.key(c, keyPut+stream))
			} else {
				w.Sets = append(w.Sets, persistence.KV{Key: lagKey, Value: encodeCheckpoint(f.at)})
			}
		}
	}
	submit()
}

// lagsAtOnce is how many checkpoints go in one write: the store takes a mebibyte, and
// each may have a long path.
const lagsAtOnce = 100

func (s *Spec) droppedByRule() map[string]int64 {
	m := map[string]int64{}
	s.dropped.Range(func(rule, n any) bool {
		m[rule.(string)] = n.(*atomic.Int64).Load()
		return true
	})
	return m
}

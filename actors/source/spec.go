package source

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// Spec is what a source is made of, and what stays when its actor starts anew.
type Spec struct {
	Agent, Name string
	Settings    topologies.Settings
	Channels    []channel.Ref // in the order of the names
	Optional    func(i int) bool
	Dir         string
	Compat      bool
	AllowExec   bool
	Inside      clientprops.Inside // see Env
	// Whole is true where one batch is one request: it is never cut.
	Whole    bool
	Store    *persistence.Store
	Tree     *supervise.Tree
	Log      *slog.Logger
	Counters Counters

	// ---
	ledger  ledger
	flights flights
	earlier []*flights // see Follow
	dropped sync.Map   // rule → *atomic.Int64
	halted  bool
	last    chan struct{} // closed when the latest run has ended
	opened  chan struct{} // closed when the first run listens, or needs not, or has ended
	opening sync.Once
	watched atomic.Pointer[watched] // the running source, if it reports its own trouble
}

// Spawner is what Spawn needs of its caller.
type Spawner = channel.Spawner

// Spawn starts the source under the caller.
func Spawn(ctx Spawner, spec *Spec) (Ref, error) {
	if spec.opened == nil {
		spec.opened = make(chan struct{})
	}
	for _, c := range spec.Channels {
		c.ExpectPuts()
	}
	props := spec.Tree.Props("source", supervise.Default, func() actor.Actor { return &Actor{Spec: spec} })
	pid, err := ctx.SpawnNamed(props, "source/"+spec.Name)
	if err != nil {
		return Ref{}, fmt.Errorf("spawn source %s: %w", spec.Name, err)
	}
	return Ref{ctx.ActorSystem(), pid, spec}, nil
}

// Known says whether there is a source of the kind.
func Known(kind string) bool { return makers[kind] != nil }

// AwaitRun returns when the latest run is over, for whoever changes the Spec of
// a source whose actor has stopped.
func (s *Spec) AwaitRun() {
	if s.last != nil {
		<-s.last
	}
}

// Follow has a source that comes in the place of before begin only when all that
// one has read is settled, as after a failure: else what memory channels hold would be
// read again. What was in a channel that is gone, or not its own any more, is.
func (s *Spec) Follow(before *Spec) {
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

// run is one run of a source.
type run struct {
	end  context.CancelCauseFunc
	done chan struct{}
}

func (r *run) is(other *run) bool { return r == other }

// begin starts a run, once the one before is over and all it read is settled.
func (s *Spec) begin(self *actor.PID) *run {
	ctx, end := context.WithCancelCause(context.Background())
	ctx = withCrashes(ctx, end)
	r := &run{end: end, done: make(chan struct{})}
	before := s.last
	s.last = r.done
	go func() {
		start := time.Now()
		if before != nil {
			<-before
		}
		err, poison := s.once(ctx, end, self)
		if cause := context.Cause(ctx); cause != nil && err == nil && !errors.Is(cause, errHalted) {
			err = cause
		}
		if poison == nil {
			poison = crashOf(ctx)
		}
		close(r.done)
		s.Tree.System().Root.Send(self, ended{run: r, err: err, poison: poison, ranFor: time.Since(start)})
	}()
	return r
}

// once makes the source and lets it read to its end. When it returns nothing
// of it is on its way to a disk any more.
func (s *Spec) once(ctx context.Context, end context.CancelCauseFunc, self *actor.PID) (err error, poison *poisoned) {
	defer func() {
		if r := recover(); r != nil {
			poison = &poisoned{r, debug.Stack()}
			end(errPoisoned)
		}
	}()
	// What an earlier run has read may still be on its way through a memory
	// channel. Reading goes on where the stored checkpoints are, so they must
	// have come that far.
	if err := s.awaitFlights(ctx, self); err != nil {
		return nil, nil
	}
	s.flights.flush()
	names, required := s.channelNames()
	have, err := loadCheckpoints(s.Store, s.Agent, s.Name, required)
	if err != nil {
		return err, nil
	}
	chain, err := interceptor.Chain(s.Settings, interceptor.Env{Compat: s.Compat, Log: s.Log})
	if err != nil {
		return err, nil
	}
	selector, err := newSelector(s.Settings, names, s.Compat)
	if err != nil {
		return err, nil
	}
	if _, spreads := selector.(*loadBalancing); spreads {
		if err := have.level(s.Store, s.Agent, s.Name); err != nil {
			return err, nil
		}
	}
	src, err := New(s.Settings, Env{
		Log: s.Log, Agent: s.Agent, Name: s.Name, Dir: s.Dir, Compat: s.Compat, AllowExec: s.AllowExec, Inside: s.Inside,
		Checkpoints: have.perStream(), Counters: &s.Counters,
	})
	if err != nil {
		return err, nil
	}
	s.Tree.System().Root.Send(self, made{src})
	defer s.watch(src)()
	defer s.openWhenUp(ctx, src, self)()
	e := &emitter{
		Spec: s, self: self, stored: have, keys: map[string][][]byte{},
		window: make(chan struct{}, windowMax), stopped: end, chain: chain, selector: selector,
		putters: make(chan *putter, puttersMax),
	}
	e.settled = e.settle
	for _, name := range s.Settings.List("interceptors") {
		e.rules = append(e.rules, "interceptor "+name)
	}
	defer e.close()
	err = src.Run(ctx, e)
	for range windowMax { // every put has been answered
		e.window <- struct{}{}
	}
	return err, nil
}

func (s *Spec) open() { s.opening.Do(func() { close(s.opened) }) }

// openWhenUp tells the actor when src has started. The answer ends the wait.
func (s *Spec) openWhenUp(ctx context.Context, src Source, self *actor.PID) (end func()) {
	ctx, end = context.WithCancel(ctx)
	go func() {
		if awaitUp(ctx, src) {
			s.Tree.System().Root.Send(self, opened{src})
		}
	}()
	return end
}

func (s *Spec) awaitFlights(ctx context.Context, self *actor.PID) error {
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if s.awaitSettled(short) == nil {
		return nil
	}
	s.open() // who reads again does not listen
	s.Tree.Note(self, stateBackoff, "waits until what was read before is settled", 0)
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

func (s *Spec) channelNames() (names, required []string) {
	for i, c := range s.Channels {
		names = append(names, c.Name())
		if s.Optional == nil || !s.Optional(i) {
			required = append(required, c.Name())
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
				s.Log.Warn("checkpoints not written", "err", err)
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
			lagKey := persistence.CheckpointKey(s.Agent, s.Name, c, keyLag+stream)
			if f.at.Gone {
				w.Deletes = append(w.Deletes, lagKey, persistence.CheckpointKey(s.Agent, s.Name, c, keyPut+stream))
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

package agent

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Components are the sources, channels and sinks that an agent runs. Its methods are safe for
// concurrent use.
//
// A field is written with both Agent.changing and mu held, so either is enough to read it.
// A component is listed from its spawn until a change has stopped it. After the agent's own stop
// it stays listed, so that its final counts can be read.
type Components struct {
	env *scope

	mu sync.Mutex
	// definition is what runs: the deployed agent plus the removed channels that still drain. During
	// a change it is the old one until all that goes has stopped, and the new one before anything starts.
	definition *topologies.Agent
	// halted is set once, when a stop begins. It keeps a failed supervisor from starting the
	// components again.
	halted   bool
	channels map[string]runningChannel
	sinks    map[string]runningSink // by sink or group
	sources  map[string]runningSource
	paused   pauses
	removed  removedChannels
}

type runningChannel struct {
	ref  channel.Ref
	spec *channel.Spec
	kind string
}

// awaitRemote returns when a Kafka channel that has ended has left its group, or
// when ctx ends: it goes on leaving then, and who cannot be reached is not waited
// for.
func (p runningChannel) awaitRemote(ctx context.Context, log *slog.Logger) {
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

// inspectMax is how long a status waits for a channel that is busy or down.
const inspectMax = 500 * time.Millisecond

func (p runningChannel) inspect() (channel.Snapshot, error) {
	ctx, cancel := context.WithTimeout(context.Background(), inspectMax)
	defer cancel()
	return p.ref.Inspect(ctx)
}

// counts is inspect for a caller that can do with the last published ones.
func (p runningChannel) counts() channel.Snapshot {
	s, err := p.inspect()
	if err != nil {
		s, _ = p.ref.Published() // only a channel with a log can lack them
	}
	return s
}

func (p runningChannel) held() (int64, error) {
	s, err := p.inspect()
	return s.Held, err
}

type runningSink struct {
	ref     sink.Ref
	spec    *sink.Spec
	group   string // "" for a sink of its own
	kinds   []*kinds.Kind
	uploads []uploadCount // by member, under Components.mu
}

type runningSource struct {
	ref  source.Ref
	spec *source.Spec
	kind string
	to   []string
}

func newComponents(env *scope, a *topologies.Agent, paused pauses) *Components {
	return &Components{
		env: env, paused: paused,
		definition: &topologies.Agent{Name: a.Name, Compat: a.Compat, Identity: a.Identity},
		channels:   map[string]runningChannel{}, sinks: map[string]runningSink{}, sources: map[string]runningSource{},
	}
}

// Definition is what the agent runs.
func (cs *Components) Definition() *topologies.Agent {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.definition
}

// list returns copies, for work that takes too long to keep Status waiting.
func (cs *Components) list() (map[string]runningSource, map[string]runningSink, map[string]runningChannel) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return maps.Clone(cs.sources), maps.Clone(cs.sinks), maps.Clone(cs.channels)
}

// define makes next the definition, once the components that it lacks have stopped.
func (cs *Components) define(next *topologies.Agent) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.definition, cs.paused = next, cs.paused.renamedIn(next)
	cs.removed.releaseNames()
}

// dropChannels forgets the channels of an agent that has stopped, so that their logs count as leftovers.
func (cs *Components) dropChannels() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	clear(cs.channels)
}

// halt keeps the components from being restarted, and returns them.
func (cs *Components) halt() (map[string]runningSource, map[string]runningSink, map[string]runningChannel) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.halted = true
	for _, p := range cs.sinks {
		p.ref.SuspendLinger() // for good
	}
	return cs.sources, cs.sinks, cs.channels
}

// replays says whether what was taken from the channel called name comes again
// after a crash: the channel keeps it, or all of its sources read it again.
func (cs *Components) replays(next *topologies.Agent, name string) bool {
	if ref := cs.channels[name].ref; ref.Durable() {
		return !ref.Volatile()
	}
	if len(next.Sources) == 0 || cs.removed.byName[name] != nil { // it is draining, and its sources are gone or have read on
		return false
	}
	for i := range next.Sources {
		if s := &next.Sources[i]; slices.Contains(s.Channels, name) && !readsAgain(s.Settings, next.Compat) {
			return false
		}
	}
	return true
}

// readsAgain says whether a source reads again what was not settled.
func readsAgain(s topologies.Settings, compat bool) bool {
	switch s.Kind().Name {
	case "journald", "spooldir", "taildir":
		return true
	case "sql":
		query := s.String("custom.query")
		return query == "" || strings.Contains(query, "$@$") // else it has no position
	case "seq":
		return !compat // there it begins at 0
	case "kafka":
		// With latest, a Flume whose group has committed nothing yet goes on at the end.
		return !compat || s.String("kafka.consumer.auto.offset.reset") == "earliest"
	}
	return false
}

// hasOnlyCopy reports whether a channel's events exist only in the memory of this process.
func (cs *Components) hasOnlyCopy(name string, p runningChannel) bool {
	return p.ref.Volatile() && !p.ref.Java() && !cs.replays(cs.definition, name)
}

// uploader is the running sink that will upload the files staged under name, or nil. Behind
// a topic channel a sink has another state, without their records. Under mu.
func (cs *Components) uploader(name string) *sink.Member {
	for _, p := range cs.sinks {
		for i, m := range p.spec.Members {
			if m.StateName() == name && p.kinds[i].Has(kinds.StagesLocally) && m.Channel.Topic() == nil {
				return m
			}
		}
	}
	return nil
}

// findSink returns a sink with its group, or nil.
func (cs *Components) findSink(name string) (sink.Ref, *sink.Member) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, p := range cs.sinks {
		for _, m := range p.spec.Members {
			if m.Name == name && !cs.halted {
				return p.ref, m
			}
		}
	}
	return sink.Ref{}, nil
}

// Source returns a running source, for redriving its dead letters.
func (cs *Components) Source(name string) (source.Ref, bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	p, ok := cs.sources[name]
	return p.ref, ok && !cs.halted
}

// TopicSink returns a running sink behind a topic channel, for redriving its dead letters, or nil.
func (cs *Components) TopicSink(name string) *sink.Member {
	if _, m := cs.findSink(name); m != nil && m.Channel.Topic() != nil {
		return m
	}
	return nil
}

// RedriveChannel returns the channel into which the dead letters of a sink are redriven.
func (cs *Components) RedriveChannel(sink string) (channel.Ref, error) {
	_, m := cs.findSink(sink)
	switch {
	case m == nil:
		return channel.Ref{}, fmt.Errorf("agent %s does not run a sink %s; deploy it again, or redrive into a topic (--topic)", cs.env.name, sink)
	case m.Channel.Topic() != nil:
		return m.Channel, fmt.Errorf("sink %s reads a topic channel, which takes no events", sink)
	}
	return m.Channel, nil
}

// InOneGroup reports whether two running sinks share a dead-letter queue.
func (cs *Components) InOneGroup(a, b string) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, p := range cs.sinks {
		has := func(name string) bool {
			return slices.ContainsFunc(p.spec.Members, func(m *sink.Member) bool { return m.Name == name })
		}
		if has(a) && has(b) {
			return true
		}
	}
	return false
}

// RedriveToSink puts letters of one sink into its channel, and returns nil when they are safe
// there as channel.PutAndSettle has it. The ledger counts them as received.
func (cs *Components) RedriveToSink(ctx context.Context, sink string, letters []deadletter.Letter) error {
	to, err := cs.RedriveChannel(sink)
	if err != nil {
		return err
	}
	return channel.PutAndSettle(ctx, cs.env.Store, []channel.Share{{To: to, Batch: deadletter.Batch(letters)}}, nil)
}

// Files lists at most limit files of the source of that name. The list is nil if the source
// reads no files or does not run; the error is ErrNoComponent if there is no such source.
func (cs *Components) Files(source string, limit int) (*api.FileList, error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	p, ok := cs.sources[source]
	if !ok {
		return nil, ErrNoComponent
	}
	return p.files(limit), nil
}

func (p runningSource) files(limit int) *api.FileList {
	if list, ok := p.ref.Files(limit); ok {
		return &list
	}
	return nil
}

// TableMerge is the progress of a merge of a table's column.
type TableMerge = sink.TableMerge

// StartMerge has a sink merge the second columns of a column back into it. The merge goes on by itself.
func (cs *Components) StartMerge(sinkName, column string) (TableMerge, error) {
	ref, member := cs.findSink(sinkName)
	if member == nil {
		return TableMerge{}, ErrNoComponent
	}
	return ref.StartMerge(member, column)
}

// Merge returns a recent merge of a sink.
func (cs *Components) Merge(sinkName, id string) (TableMerge, bool) {
	if _, member := cs.findSink(sinkName); member != nil {
		return member.Merge(id)
	}
	return TableMerge{}, false
}

// WatchLostInput returns a function that counts the events that the current sources lose from
// now on, also after they have stopped. What is still in a socket or a pipe is not counted.
func (cs *Components) WatchLostInput() func() int64 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	before := map[*api.Counters]int64{}
	for _, p := range cs.sources {
		before[p.ref.Counters()] = p.ref.Counters().Lost.Load()
	}
	return func() (events int64) {
		for counters, was := range before {
			events += counters.Lost.Load() - was
		}
		return events
	}
}

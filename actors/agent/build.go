package agent

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/sink"
	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// channelMakers lists every channel by the name of its kind.
// As a variable, it would link them into every program that imports the package.
func channelMakers() map[string]func(*Agent, *topologies.Component, *channel.Spec) error {
	return map[string]func(*Agent, *topologies.Component, *channel.Spec) error{
		"memory":          (*Agent).memoryChannel,
		"file":            (*Agent).fileChannel,
		"kafka":           (*Agent).kafkaChannel,
		"log":             (*Agent).logChannel,
		"spillablememory": (*Agent).spillableChannel,
		"topic":           (*Agent).topicChannel,

		"jdbc":                   (*Agent).jdbcChannel,
		"PseudoTxnMemoryChannel": (*Agent).pseudoTxnChannel,
	}
}

// channelMaker returns the maker of a built-in kind or Java class, or nil.
func channelMaker(kind *kinds.Kind) func(*Agent, *topologies.Component, *channel.Spec) error {
	if _, ok := javaclass.Of(kind); ok {
		return (*Agent).javaChannel
	}
	if kind == nil {
		return nil
	}
	return channelMakers()[kind.Name]
}

// heap stands for the JVM heap of which Flume's byteCapacity is 80 %.
const heap = 512 << 20

// channelSpecs makes what the channels of next need that start or change. It
// touches nothing that runs.
func (g *Agent) channelSpecs(next *topologies.Agent, fate map[string]topologies.Action) (map[string]*channel.Spec, error) {
	specs := map[string]*channel.Spec{}
	for i := range next.Channels {
		c := &next.Channels[i]
		if !begins(fate[c.Name]) && fate[c.Name] != topologies.Adjust {
			continue
		}
		spec := g.newChannelSpec(c.Name, c.Identity)
		spec.Compat = next.Compat
		spec.RecordFields = func() []string { return g.fields.Load().channels[c.Name] }
		spec.TapIn, spec.TapOut = g.tapPoint(kinds.Channel, c, tap.In), g.tapPoint(kinds.Channel, c, tap.Out)
		if err := channelMaker(c.Kind)(g, c, spec); err != nil {
			return nil, fmt.Errorf("%s: channel %s: %w", c.Pos, c.Name, err)
		}
		if err := c.Settings.Err(); err != nil {
			return nil, err
		}
		specs[c.Name] = spec
	}
	return specs, nil
}

func (g *Agent) newChannelSpec(name string, identity topologies.Identity) *channel.Spec {
	return &channel.Spec{Agent: g.name, Name: name, AgentIdentity: g.identity, Identity: identity, Store: g.env.Store}
}

func (g *Agent) memoryChannel(c *topologies.Component, spec *channel.Spec) error {
	s := c.Settings
	spec.Capacity = s.Int("capacity")
	spec.KeepAlive = s.Duration("keep-alive")
	bytes := int64(heap) * 8 / 10
	if s.Has("byteCapacity") {
		bytes = s.Int64("byteCapacity")
	}
	bytes = min(bytes, math.MaxInt64/100) // no overflow below
	spec.ByteCapacity = int(bytes * int64(100-s.Int("byteCapacityBufferPercentage")) / 100)
	return nil
}

func (g *Agent) fileChannel(c *topologies.Component, spec *channel.Spec) error {
	s := c.Settings
	spec.Capacity = s.Int("capacity")
	spec.KeepAlive = s.Duration("keep-alive")
	flush := persistence.Always
	if s.Has("fsyncPerTransaction") && !s.Bool("fsyncPerTransaction") {
		flush = persistence.Interval(time.Duration(s.Int64("fsyncInterval")) * time.Second)
	}
	return g.onDisk(c, spec, flush)
}

// onDisk gives a file or spillable channel its log.
func (g *Agent) onDisk(c *topologies.Component, spec *channel.Spec, flush persistence.Policy) (err error) {
	if spec.Compression, err = record.ParseCodec(strings.ToLower(strings.TrimSpace(c.Settings.String("compression")))); err != nil {
		c.Settings.Fail("compression", "want none, zstd or lz4")
		return c.Settings.Err()
	}
	if err := g.checkEncryption(c); err != nil {
		return err
	}
	return g.openLog(spec, flush)
}

// spillableChannel holds everything in the log, under the lazy policy: as fast
// as memory for its sources, and nothing of it is lost when the process dies.
func (g *Agent) spillableChannel(c *topologies.Component, spec *channel.Spec) error {
	s := c.Settings
	memory, overflow := s.Int("memoryCapacity"), s.Int("overflowCapacity")
	spec.Capacity = memory + overflow
	spec.KeepAlive = s.Duration("overflowTimeout")
	if spec.Capacity == 0 {
		s.Fail("overflowCapacity", "with memoryCapacity 0 too, the channel could hold nothing")
		return s.Err()
	}
	if overflow == 0 {
		spec.ByteCapacity = heap * 8 / 10
		return nil // memory alone
	}
	return g.onDisk(c, spec, persistence.Interval(time.Second))
}

// kafkaChannel holds its events in a topic. Flume bounds it by nothing; here a
// part of what is read waits in memory for the sinks.
func (g *Agent) kafkaChannel(c *topologies.Component, spec *channel.Spec) (err error) {
	spec.Capacity, spec.ByteCapacity = channel.RemoteCapacity, heap/8
	spec.Remote, err = channel.NewRemote(c.SettingsWithGroup(), g.insideOf(c), g.env.Log.With("agent", g.name, "channel", c.Name))
	return err
}

// javaChannel holds its events in a Java class. One transaction of them waits in memory for the sinks.
func (g *Agent) javaChannel(c *topologies.Component, spec *channel.Spec) (err error) {
	spec.Capacity, spec.KeepAlive = channel.RemoteCapacity, time.Second // not 0: the class does the waiting, and then refuses
	spec.Remote, err = channel.NewJava(c.Name, c.Settings, g.env.Log.With("agent", g.name, "channel", c.Name))
	return err
}

// logChannel holds its events in a topic of the own cluster.
func (g *Agent) logChannel(c *topologies.Component, spec *channel.Spec) (err error) {
	if c.Settings.Int("replicas") == 0 {
		c.Settings.Fail("replicas", "at least one node has to keep the events; -1 is the cluster's default")
	}
	if g.env.Cluster == "" {
		return errors.New("a log channel stores events in topics, and this node has no broker: run it with sluice serve")
	}
	spec.Capacity, spec.ByteCapacity = channel.RemoteCapacity, heap/8
	spec.Remote, err = channel.NewLog(g.identity.IDOr(g.name), c.Identity.IDOr(c.Name), g.env.Cluster, c.Settings, g.insideFor("channel", c.Name), g.env.Log.With("agent", g.name, "channel", c.Name))
	return err
}

// topicChannel reads a topic of the own cluster.
func (g *Agent) topicChannel(c *topologies.Component, spec *channel.Spec) error {
	if g.env.Cluster == "" {
		return errors.New("a topic channel reads a topic of its own cluster, and this node has no broker: run it with sluice serve")
	}
	spec.Lineage = g.env.Lineage
	return spec.ReadTopic(g.env.Cluster, c.Settings, g.insideFor("channel", c.Name), g.env.Log.With("agent", g.name, "channel", c.Name))
}

// logName is the name of the log of the durable channel with this state name.
func (g *Agent) logName(channel string) string { return "channel/" + g.StateName() + "/" + channel }

func (g *Agent) openLog(spec *channel.Spec, flush persistence.Policy) error {
	if g.env.Store == nil {
		return nil // see checkChannels
	}
	state := spec.Identity.StateOr(spec.Name)
	log, err := g.env.Store.OpenLog(g.logName(state), persistence.LogOptions{
		Flush: flush, State: channel.StateKeys(g.StateName(), state),
	})
	spec.Log = log
	return err
}

// startParts starts what begins: channels, then sinks, then sources,
// which it returns. before are the sources until now, by state name.
func (g *Agent) startParts(next *topologies.Agent, fate map[kinds.Category]map[string]topologies.Action, specs map[string]*channel.Spec, before map[string]sourcePart) (sources []source.Ref, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fields.Store(fieldsWantedIn(next))
	under := spawner{g.env.Tree.System(), g.pid}
	for _, c := range next.Channels {
		switch action := fate[kinds.Channel][c.Name]; {
		case begins(action):
			ref, err := channel.Spawn(under, g.env.Tree, specs[c.Name])
			if err != nil {
				return nil, err
			}
			g.channels[c.Name] = channelPart{ref, specs[c.Name], c.Kind.Name}
		case action == topologies.Adjust:
			g.channels[c.Name].ref.Adjust(specs[c.Name])
		}
	}
	for _, spec := range g.sinkSpecs(next, fate[kinds.Sink]) {
		spec.spec.Paused.Store(g.paused.ofSink(spec.spec) != nil)
		ref, err := sink.Spawn(under, spec.spec)
		if err != nil {
			return nil, err
		}
		spec.ref = ref
		g.sinks[spec.spec.Name] = spec
	}
	for i := range next.Sources {
		c := &next.Sources[i]
		if !begins(fate[kinds.Source][c.Name]) {
			continue
		}
		spec := g.sourceSpec(next, c)
		if p, ok := before[c.StateName()]; ok && p.kind == c.Kind.Name {
			spec.Follow(p.spec)
		}
		spec.Paused.Store(g.paused.ofSource(c.Name, c.Kind.Name) != nil)
		ref, err := source.Spawn(under, spec)
		if err != nil {
			return nil, err
		}
		g.sources[c.Name] = sourcePart{ref, spec, c.Kind.Name, c.Channels}
		sources = append(sources, ref)
	}
	return sources, nil
}

// replays says whether what was taken from the channel called name comes again
// after a crash: the channel keeps it, or all of its sources read it again.
func (g *Agent) replays(next *topologies.Agent, name string) bool {
	if ref := g.channels[name].ref; ref.Durable() {
		return !ref.Volatile()
	}
	if len(next.Sources) == 0 || g.removed.byName[name] != nil { // it is draining, and its sources are gone or have read on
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

// sinkSpecs are the sinks of next that begin, each alone or with its group.
func (g *Agent) sinkSpecs(next *topologies.Agent, fate map[string]topologies.Action) []sinkPart {
	var parts []sinkPart
	grouped := map[string]bool{}
	for _, group := range next.Groups {
		p := sinkPart{group: group.Name}
		for _, name := range group.Sinks {
			for i := range next.Sinks {
				if c := &next.Sinks[i]; c.Name == name {
					grouped[name] = true
					if begins(fate[name]) {
						p.add(g, next, c)
					}
				}
			}
		}
		if p.spec == nil {
			continue
		}
		p.spec.Name = group.Name
		if slices.ContainsFunc(next.Sinks, func(c topologies.Component) bool { return c.Name == group.Name }) && !slices.Contains(group.Sinks, group.Name) {
			p.spec.Name += ".group" // sinks and groups have names of their own, and actors do not
		}
		p.spec.Processor = "default"
		if group.Processor != nil {
			p.spec.Processor = group.Processor.Name
		}
		p.spec.Settings = group.Settings.Sub("processor.", group.Processor)
		parts = append(parts, p)
	}
	for i := range next.Sinks {
		c := &next.Sinks[i]
		if grouped[c.Name] || !begins(fate[c.Name]) {
			continue
		}
		var p sinkPart
		p.add(g, next, c)
		p.spec.Processor = "default"
		parts = append(parts, p)
	}
	return parts
}

// batchDefault is how many records a sink takes at once that has no batch size.
const batchDefault = 100

func (p *sinkPart) add(g *Agent, next *topologies.Agent, c *topologies.Component) {
	if p.spec == nil {
		dead := g.deadLetterQueue(c, false)
		p.spec = &sink.Spec{
			Agent: g.name, Name: c.Name, Compat: next.Compat, Store: g.env.Store, Tree: g.env.Tree,
			Log:         g.env.Log.With("agent", g.name),
			Fatal:       g.env.Fatal,
			Kinds:       g.env.Kinds.Sinks,
			Schemas:     g.env.Schemas,
			DeadLetters: dead.Path(), DeadLetterQueue: dead,
			Staging: g.stagingDir(), Scratch: g.scratchDir(), AgentIdentity: g.identity,
		}
	}
	batch := batchDefault
	if c.Kind.BatchProperty != "" {
		batch = max(1, c.Settings.Int(c.Kind.BatchProperty))
	}
	p.kinds = append(p.kinds, c.Kind)
	lost := g.losses.of(c.StateName())
	p.uploads = append(p.uploads, uploadCount{carried: g.stagedOrWarn()[c.StateName()], lostBefore: lost.Events()})
	from := g.channels[c.Channels[0]].ref
	p.spec.Members = append(p.spec.Members, &sink.Member{
		Name: c.Name, Settings: c.Settings, Channel: from, Batch: batch, DeadLetterAfter: c.Settings.Int("deadLetter.afterFailures"),
		Identity: c.Identity,
		Counters: sinkapi.Counters{Lost: lost},
		Tap:      g.tapPoint(kinds.Sink, c, tap.In),
		Replays:  g.replays(next, c.Channels[0]),
		Sole:     sole(next, c) && from.Placed() && from.Topic() == nil, // partitions interleave differently each time
	})
}

// sole says that no other sink of a takes from the channel of c.
func sole(a *topologies.Agent, c *topologies.Component) bool {
	for i := range a.Sinks {
		if s := &a.Sinks[i]; s.Name != c.Name && slices.Equal(s.Channels, c.Channels) {
			return false
		}
	}
	return true
}

func (g *Agent) sourceSpec(next *topologies.Agent, c *topologies.Component) *source.Spec {
	dead := g.deadLetterQueue(c, true)
	spec := &source.Spec{
		Agent: g.name, Name: c.Name, Settings: g.sourceSettings(c), Compat: next.Compat, AllowExec: g.env.AllowExec, Inside: g.insideOf(c),
		Dir: filepath.Join(g.env.Dir, "agents", g.StateName(), c.StateName()), AgentIdentity: g.identity, Identity: c.Identity,
		// A request or call has one answer, and netcat tries a refused batch again line
		// by line: none may be stored in part. A custom kind is promised the same.
		Whole: c.Kind.Factory != nil || c.Kind.Has(kinds.AtomicPuts),
		Kinds: g.env.Kinds.Sources, Store: g.env.Store, Tree: g.env.Tree,
		Log: g.env.Log.With("agent", g.name, "source", c.Name),

		DeadLetters: dead.Path(), DeadLetterQueue: dead,
	}
	spec.RecordFields = func() []string { return g.fields.Load().sources[c.Name] }
	spec.Routes = func(header string) bool { return slices.Contains(g.fields.Load().routing[c.Name], header) }
	spec.TapIn, spec.TapOut = g.tapPoint(kinds.Source, c, tap.In), g.tapPoint(kinds.Source, c, tap.Out)
	for _, name := range c.Channels {
		if p, ok := g.channels[name]; ok {
			spec.Channels = append(spec.Channels, p.ref)
		}
	}
	optional := c.Settings.List("selector.optional")
	spec.Optional = func(i int) bool { return slices.Contains(optional, spec.Channels[i].Name()) }
	return spec
}

func (g *Agent) tapPoint(category kinds.Category, c *topologies.Component, side tap.Side) *tap.Point {
	return g.env.Taps.Point(g.name, category, c.Name, side)
}

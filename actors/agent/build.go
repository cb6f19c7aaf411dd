package agent

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
)

// builder makes the specs of an agent's components and spawns them under its supervisor. It alone
// adds to Components, and is called under Agent.changing.
type builder struct {
	env        *scope
	running    *Components
	staging    *staging
	supervisor spawner
	// fields is read by running sources and channels, so it is set before any of them starts.
	fields atomic.Pointer[fieldsWanted]
}

// channelSpecs makes what the channels of next need that start or change. It
// touches nothing that runs.
func (b *builder) channelSpecs(next *topologies.Agent, actions map[string]topologies.Action) (map[string]*channel.Spec, error) {
	specs := map[string]*channel.Spec{}
	for i := range next.Channels {
		c := &next.Channels[i]
		if !begins(actions[c.Name]) && actions[c.Name] != topologies.Adjust {
			continue
		}
		spec := b.env.newChannelSpec(c.Name, c.Identity)
		spec.Compat = next.Compat
		spec.RecordFields = func() []string { return b.fields.Load().channels[c.Name] }
		spec.TapIn, spec.TapOut = b.env.tapPoint(kinds.Channel, c, tap.In), b.env.tapPoint(kinds.Channel, c, tap.Out)
		if err := (&channelBuilder{b.env}).fill(c, spec); err != nil {
			return nil, fmt.Errorf("%s: channel %s: %w", c.Pos, c.Name, err)
		}
		if err := c.Settings.Err(); err != nil {
			return nil, err
		}
		specs[c.Name] = spec
	}
	return specs, nil
}

// start starts what begins: channels, then sinks, then sources,
// which it returns. before are the sources until now, by state name.
func (b *builder) start(next *topologies.Agent, actions componentActions, specs map[string]*channel.Spec, before map[string]runningSource) (sources []source.Ref, err error) {
	b.running.mu.Lock()
	defer b.running.mu.Unlock()
	b.fields.Store(fieldsWantedIn(next))
	for _, c := range next.Channels {
		switch action := actions[kinds.Channel][c.Name]; {
		case begins(action):
			ref, err := channel.Spawn(b.supervisor, b.env.Tree, specs[c.Name])
			if err != nil {
				return nil, err
			}
			b.running.channels[c.Name] = runningChannel{ref, specs[c.Name], c.Kind.Name}
		case action == topologies.Adjust:
			b.running.channels[c.Name].ref.Adjust(specs[c.Name])
		}
	}
	for _, spec := range b.sinkSpecs(next, actions[kinds.Sink]) {
		spec.spec.Paused.Store(b.running.paused.ofSink(spec.spec) != nil)
		ref, err := sink.Spawn(b.supervisor, spec.spec)
		if err != nil {
			return nil, err
		}
		spec.ref = ref
		b.running.sinks[spec.spec.Name] = spec
	}
	for i := range next.Sources {
		c := &next.Sources[i]
		if !begins(actions[kinds.Source][c.Name]) {
			continue
		}
		spec := b.sourceSpec(next, c)
		if p, ok := before[c.StateName()]; ok && p.kind == c.Kind.Name {
			spec.Follow(p.spec)
		}
		spec.Paused.Store(b.running.paused.ofSource(c.Name, c.Kind.Name) != nil)
		ref, err := source.Spawn(b.supervisor, spec)
		if err != nil {
			return nil, err
		}
		b.running.sources[c.Name] = runningSource{ref, spec, c.Kind.Name, c.Channels}
		sources = append(sources, ref)
	}
	return sources, nil
}

// sinkSpecs are the sinks of next that begin, each alone or with its group.
func (b *builder) sinkSpecs(next *topologies.Agent, actions map[string]topologies.Action) []runningSink {
	var sinks []runningSink
	grouped := map[string]bool{}
	for _, group := range next.Groups {
		p := runningSink{group: group.Name}
		for _, name := range group.Sinks {
			for i := range next.Sinks {
				if c := &next.Sinks[i]; c.Name == name {
					grouped[name] = true
					if begins(actions[name]) {
						b.addMember(&p, next, c)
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
		sinks = append(sinks, p)
	}
	for i := range next.Sinks {
		c := &next.Sinks[i]
		if grouped[c.Name] || !begins(actions[c.Name]) {
			continue
		}
		var p runningSink
		b.addMember(&p, next, c)
		p.spec.Processor = "default"
		sinks = append(sinks, p)
	}
	return sinks
}

// batchDefault is how many records a sink takes at once that has no batch size.
const batchDefault = 100

func (b *builder) addMember(p *runningSink, next *topologies.Agent, c *topologies.Component) {
	if p.spec == nil {
		dead := b.env.deadLetterQueue(c, false)
		p.spec = &sink.Spec{
			Agent: b.env.name, Name: c.Name, Compat: next.Compat, Store: b.env.Store, Tree: b.env.Tree,
			Log:         b.env.Log.With("agent", b.env.name),
			Fatal:       b.env.Fatal,
			Kinds:       b.env.Kinds.Sinks,
			Schemas:     b.env.Schemas,
			DeadLetters: dead.Path(), DeadLetterQueue: dead,
			Staging: b.env.stagingDir(), Scratch: b.env.scratchDir(), AgentIdentity: b.env.identity,
		}
	}
	batch := batchDefault
	if c.Kind.BatchProperty != "" {
		batch = max(1, c.Settings.Int(c.Kind.BatchProperty))
	}
	p.kinds = append(p.kinds, c.Kind)
	lost := b.staging.losses.of(c.StateName())
	p.uploads = append(p.uploads, uploadCount{carried: b.staging.countOrWarn()[c.StateName()], lostBefore: lost.Events()})
	from := b.running.channels[c.Channels[0]].ref
	p.spec.Members = append(p.spec.Members, &sink.Member{
		Name: c.Name, Settings: c.Settings, Channel: from, Batch: batch, DeadLetterAfter: c.Settings.Int("deadLetter.afterFailures"),
		Identity: c.Identity,
		Counters: sinkapi.Counters{Lost: lost},
		Tap:      b.env.tapPoint(kinds.Sink, c, tap.In),
		Replays:  b.running.replays(next, c.Channels[0]),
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

func (b *builder) sourceSpec(next *topologies.Agent, c *topologies.Component) *source.Spec {
	dead := b.env.deadLetterQueue(c, true)
	spec := &source.Spec{
		Agent: b.env.name, Name: c.Name, Settings: b.env.sourceSettings(c), Compat: next.Compat, AllowExec: b.env.AllowExec, Inside: b.env.insideOf(c),
		Dir: filepath.Join(b.env.Dir, "agents", b.env.stateName(), c.StateName()), AgentIdentity: b.env.identity, Identity: c.Identity,
		// A request or call has one answer, and netcat tries a refused batch again line
		// by line: none may be partly stored. A custom kind is promised the same.
		Whole: c.Kind.Factory != nil || c.Kind.Has(kinds.AtomicPuts),
		Kinds: b.env.Kinds.Sources, Store: b.env.Store, Tree: b.env.Tree,
		Log: b.env.Log.With("agent", b.env.name, "source", c.Name),

		DeadLetters: dead.Path(), DeadLetterQueue: dead,
	}
	spec.RecordFields = func() []string { return b.fields.Load().sources[c.Name] }
	spec.Routes = func(header string) bool { return slices.Contains(b.fields.Load().routing[c.Name], header) }
	spec.TapIn, spec.TapOut = b.env.tapPoint(kinds.Source, c, tap.In), b.env.tapPoint(kinds.Source, c, tap.Out)
	for _, name := range c.Channels {
		if p, ok := b.running.channels[name]; ok {
			spec.Channels = append(spec.Channels, p.ref)
		}
	}
	optional := c.Settings.List("selector.optional")
	spec.Optional = func(i int) bool { return slices.Contains(optional, spec.Channels[i].Name()) }
	return spec
}

// respawn starts all components again after the supervisor has failed: they died with it. Each keeps
// its spec, once its last run is over.
func (b *builder) respawn() error {
	b.running.mu.Lock()
	defer b.running.mu.Unlock()
	if b.running.halted {
		return nil
	}
	for name, p := range b.running.channels {
		ref, err := channel.Spawn(b.supervisor, b.env.Tree, p.spec)
		if err != nil {
			return err
		}
		p.ref = ref
		b.running.channels[name] = p
	}
	for name, p := range b.running.sinks {
		p.spec.AwaitRun()
		for _, m := range p.spec.Members {
			m.Channel = b.running.channels[m.Channel.Name()].ref
		}
		ref, err := sink.Spawn(b.supervisor, p.spec)
		if err != nil {
			return err
		}
		p.ref = ref
		b.running.sinks[name] = p
	}
	for name, p := range b.running.sources {
		p.spec.AwaitRun()
		for i, c := range p.spec.Channels {
			p.spec.Channels[i] = b.running.channels[c.Name()].ref
		}
		ref, err := source.Spawn(b.supervisor, p.spec)
		if err != nil {
			return err
		}
		p.ref = ref
		b.running.sources[name] = p
	}
	return nil
}

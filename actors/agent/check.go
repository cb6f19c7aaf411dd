package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Check says which components of t would refuse their settings when they start, so
// that a configuration is refused before anything is stopped for it. known are the
// faults that were found already: where one of them is an error, no more is said.
func (k Kinds) Check(t *topologies.Topology, known []topologies.Fault) []topologies.Fault {
	c := checker{told: map[errorPlace]bool{}}
	for _, f := range known {
		if f.Severity == topologies.Error {
			c.told[errorPlace{at: f.Pos}] = true
		}
	}
	for i := range t.Agents {
		c.agent = &t.Agents[i]
		for i := range c.agent.Sources {
			s := &c.agent.Sources[i]
			settings := s.Settings.Afresh()
			c.note(s.Pos, settings, k.Sources.Check(settings, s.Channels, c.agent.Compat)...)
		}
		for i := range c.agent.Sinks {
			s := &c.agent.Sinks[i]
			settings := s.Settings.Afresh()
			c.note(s.Pos, settings, k.Sinks.Check(settings, c.agent.Compat))
		}
		c.checkChannels()
		c.checkKafka()
		for i := range c.agent.Groups {
			g := &c.agent.Groups[i]
			if g.Processor != nil && len(g.Sinks) > 0 {
				settings := g.Settings.Afresh().Sub("processor.", g.Processor)
				c.note(g.Pos, settings, sink.CheckGroup(g.Processor.Name, settings, g.Sinks, c.agent.Compat))
			}
		}
	}
	return c.faults
}

// checkChannels makes the agent's channels as its start does, but without a store.
func (c *checker) checkChannels() {
	dry := channelBuilder{&scope{name: c.agent.Name, Env: Env{Log: slog.New(slog.DiscardHandler), Cluster: "127.0.0.1:9092"}}}
	for _, ch := range c.agent.Channels {
		if channelMaker(ch.Kind) != nil && !isKafka(&ch) {
			ch.Settings = ch.Settings.Afresh()
			c.note(ch.Pos, ch.Settings, dry.fill(&ch, &channel.Spec{Name: ch.Name}))
		}
	}
}

type checker struct {
	agent  *topologies.Agent
	told   map[errorPlace]bool // the errors
	faults []topologies.Fault
}

// errorPlace has at most one error reported. It includes the component, where that is known, since
// all components of a file without positions share one.
type errorPlace struct {
	of string
	at topologies.Pos
}

// note tells of what settings have failed at, and of errs that are about no
// property alone.
func (c *checker) note(at topologies.Pos, settings topologies.Settings, errs ...error) {
	for _, f := range settings.Failures() {
		if f.Missing {
			continue
		}
		place, length := f.Value.Pos, len(f.Value.Text)
		if place.Line == 0 {
			place, length = at, 0
		}
		c.add(settings.Name(), place, length, f.Of+": "+f.Property+": "+f.Why, nil)
	}
	for _, err := range errs {
		var f *topologies.Failure
		if err != nil && !errors.As(err, &f) {
			c.add(settings.Name(), at, 0, err.Error(), err)
		}
	}
}

func (c *checker) add(of string, at topologies.Pos, length int, text string, err error) {
	if c.told[errorPlace{of, at}] || c.told[errorPlace{at: at}] {
		return
	}
	f := topologies.Fault{Code: "SL0309", Agent: c.agent.Name, Pos: at, Message: strings.TrimPrefix(text, at.String()+": ")}
	if errors.Is(err, fs.ErrNotExist) {
		f.Severity = topologies.Warning // it may be there when the component starts
	}
	c.told[errorPlace{of, at}] = f.Severity == topologies.Error
	if at.Column > 0 && length > 0 {
		f.End = at.Column + length
	}
	c.faults = append(c.faults, f)
}

// checkKafka checks the agent's Kafka channels, and warns of client settings that any
// Kafka component clamps or ignores.
func (c *checker) checkKafka() {
	for i := range c.agent.Channels {
		if ch := &c.agent.Channels[i]; isKafka(ch) {
			settings := ch.Settings.Afresh()
			_, err := channel.NewRemote(settings, nil, slog.New(slog.DiscardHandler))
			c.note(ch.Pos, settings, err)
			c.warnOfClient(ch, clientprops.Producer)
			c.warnOfClient(ch, clientprops.Consumer)
		}
	}
	for i := range c.agent.Sources {
		c.warnOfClient(&c.agent.Sources[i], clientprops.Consumer)
	}
	for i := range c.agent.Sinks {
		c.warnOfClient(&c.agent.Sinks[i], clientprops.Producer)
	}
}

func isKafka(c *topologies.Component) bool { return c.Kind.Has(kinds.KafkaClient) }

// warnOfClient adds a warning for each client setting of a component that is clamped or ignored.
func (c *checker) warnOfClient(component *topologies.Component, side clientprops.Side) {
	if !isKafka(component) {
		return
	}
	settings, prefix := component.Settings.Afresh(), "kafka."+string(side)+"."
	client, err := clientprops.Of(side, settings, prefix)
	if err != nil {
		return // reported as an error
	}
	for _, warning := range client.Remarks {
		at := component.Pos
		for _, name := range settings.Keys(prefix) {
			v, _ := settings.Value(prefix + name)
			if rest, found := strings.CutPrefix(warning, v.Pos.String()+": "); found {
				at, warning = v.Pos, rest
				break
			}
		}
		c.faults = append(c.faults, topologies.Fault{
			Code: "SL0309", Severity: topologies.Warning, Agent: c.agent.Name, Pos: at, Message: settings.Name() + ": " + warning,
		})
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

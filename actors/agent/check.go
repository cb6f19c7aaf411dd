package agent

import (
	"errors"
	"io/fs"
	"log/slog"
	"strings"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/topologies"
)

// Check says which components of t would refuse their settings when they start, so
// that a configuration is refused before anything is stopped for it. known are the
// faults that were found already: where one of them is an error, no more is said.
func (k Kinds) Check(t *topologies.Topology, known []topologies.Fault) []topologies.Fault {
	c := checker{told: map[remark]bool{}}
	for _, f := range known {
		if f.Severity == topologies.Error {
			c.told[remark{at: f.Pos}] = true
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
	dry := &Agent{name: c.agent.Name, env: Env{Log: slog.New(slog.DiscardHandler), Cluster: "127.0.0.1:9092"}}
	for _, ch := range c.agent.Channels {
		if channelMaker(ch.Kind) != nil && !isKafka(&ch) {
			ch.Settings = ch.Settings.Afresh()
			c.note(ch.Pos, ch.Settings, channelMaker(ch.Kind)(dry, &ch, &channel.Spec{Name: ch.Name}))
		}
	}
}

type checker struct {
	agent  *topologies.Agent
	told   map[remark]bool // the errors
	faults []topologies.Fault
}

// remark is what is told of once: a place, and whose error it is where that is known.
// Components that a file gives no places stand at one.
type remark struct {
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
	if c.told[remark{of, at}] || c.told[remark{at: at}] {
		return
	}
	f := topologies.Fault{Code: "SL0309", Agent: c.agent.Name, Pos: at, Message: strings.TrimPrefix(text, at.String()+": ")}
	if errors.Is(err, fs.ErrNotExist) {
		f.Severity = topologies.Warning // it may be there when the component starts
	}
	c.told[remark{of, at}] = f.Severity == topologies.Error
	if at.Column > 0 && length > 0 {
		f.End = at.Column + length
	}
	c.faults = append(c.faults, f)
}

package agent

import (
	"log/slog"
	"strings"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// checkKafka checks the agent's Kafka channels, and warns of client settings that any
// Kafka component clamps or ignores.
func (c *checker) checkKafka() {
	for i := range c.agent.Channels {
		if ch := &c.agent.Channels[i]; isKafka(ch) {
			settings := ch.Settings.Afresh()
			_, err := channel.NewRemote(settings, nil, slog.New(slog.DiscardHandler))
			c.note(ch.Pos, settings, err)
			c.remarkOn(ch, clientprops.Producer)
			c.remarkOn(ch, clientprops.Consumer)
		}
	}
	for i := range c.agent.Sources {
		c.remarkOn(&c.agent.Sources[i], clientprops.Consumer)
	}
	for i := range c.agent.Sinks {
		c.remarkOn(&c.agent.Sinks[i], clientprops.Producer)
	}
}

func isKafka(c *topologies.Component) bool { return c.Kind.Has(kinds.KafkaClient) }

// remarkOn adds a warning for each remark on a component's client settings.
func (c *checker) remarkOn(component *topologies.Component, side clientprops.Side) {
	if !isKafka(component) {
		return
	}
	settings, prefix := component.Settings.Afresh(), "kafka."+string(side)+"."
	client, err := clientprops.Of(side, settings, prefix)
	if err != nil {
		return // reported as an error
	}
	for _, remark := range client.Remarks {
		at := component.Pos
		for _, name := range settings.Keys(prefix) {
			v, _ := settings.Value(prefix + name)
			if rest, found := strings.CutPrefix(remark, v.Pos.String()+": "); found {
				at, remark = v.Pos, rest
				break
			}
		}
		c.faults = append(c.faults, topologies.Fault{
			Code: "SL0309", Severity: topologies.Warning, Agent: c.agent.Name, Pos: at, Message: settings.Name() + ": " + remark,
		})
	}
}

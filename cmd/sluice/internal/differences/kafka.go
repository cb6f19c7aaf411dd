package differences

import (
	"slices"

	"github.com/sluicehq/sluice/topologies"
)

func ofKafkaSource() []difference {
	return []difference{
		{
			kinds:    "kafka",
			when:     "a stop during which retention passes the position, or partitions or topics appear",
			flume:    "skip their records, unless it starts at `earliest`",
			sluice:   "reads all that still exist",
			restored: true,
			at:       without(setting(offsetReset, "earliest|none")),
		},
		{
			kinds:    "kafka",
			when:     "tombstones, record headers and timestamps on their way to a Kafka sink or channel, or to another agent",
			flume:    "lose them",
			sluice:   "keeps them, in headers that begin with `sluice.record.`",
			restored: true,
			at:       relays,
		},
		{
			kinds:    "kafka",
			when:     "another topology of the node reads the same topic in the default group, for other sinks",
			flume:    "give each a part of the topic",
			sluice:   "refuses the second",
			restored: true,
			remedy:   "set `kafka.consumer.group.id`",
			at:       without(setting(groupID, "")),
		},
	}
}

func ofKafkaChannel() []difference {
	return []difference{
		{
			kinds:    "kafka",
			when:     "a stop during which retention passes the position, or partitions appear",
			flume:    "skip their records, if it starts at `latest`",
			sluice:   "reads all that still exist",
			restored: true,
			at:       setting(offsetReset, "latest").and(hasSinks),
		},
	}
}

func ofKafkaSink() []difference {
	return []difference{
		{
			kinds:    "kafka",
			when:     "the header `topic` that a Kafka source has set",
			flume:    "write the event back to that topic",
			sluice:   "writes it to `kafka.topic`",
			restored: true,
			remedy:   "set `allowTopicOverride = true`",
			at:       setting(`kafka\.topic|topic`, "").and(hasKafkaInput).unless(setting("allowTopicOverride", "")),
		},
	}
}

const groupID = `kafka\.consumer\.group\.id|groupId`

// relays finds a source whose events go on to Kafka, or to an agent that may write them there.
func relays(c component) string {
	toKafka := func(channel topologies.Component) bool {
		return isKind(channel, "kafka") && slices.Contains(c.channels, channel.Name)
	}
	onwards := func(sink topologies.Component) bool {
		return isKind(sink, "kafka", "avro", "thrift") && sharesChannel(sink, c)
	}
	return only(slices.ContainsFunc(c.agent.Channels, toKafka) || slices.ContainsFunc(c.agent.Sinks, onwards), "type")
}

func hasKafkaInput(c component) string {
	feeds := func(source topologies.Component) bool { return isKind(source, "kafka") && sharesChannel(source, c) }
	return only(slices.ContainsFunc(c.agent.Sources, feeds), "type")
}

func isKind(c topologies.Component, names ...string) bool {
	return c.Kind != nil && slices.Contains(names, c.Kind.Name)
}

func sharesChannel(a topologies.Component, b component) bool {
	return slices.ContainsFunc(a.Channels, func(name string) bool { return slices.Contains(b.channels, name) })
}

package kinds

// legacyChannels are Flume's two rare channels, which run as its common ones.
var legacyChannels = []*Kind{
	{
		Category: Channel, Name: "jdbc", Class: "org.apache.flume.channel.jdbc.JdbcChannel",
		Abilities: PinsAgent,
		Meaning:   "Keeps events on disk, as a file channel does.",
		Note:      "Events are stored in sluice's own store, not in Derby. Those that Flume left in Derby are not read.",
		Properties: append(with(channelCommon,
			Property{Name: "maximum.capacity", Type: Int, Unit: "events", Default: "0", Min: 0, Max: maxInt, Meaning: "Maximum events in the channel; 0 is no limit."},
		), derbyProperties("db.type", "db.username", "db.password", "driver.class", "driver.url", "connection.properties.file",
			"create.schema", "create.index", "create.foreignkey", "transaction.isolation", "maximum.connections", "sysprop.*")...),
	},
	{
		Category: Channel, Name: "PseudoTxnMemoryChannel", Class: "org.apache.flume.channel.PseudoTxnMemoryChannel",
		Abilities: InMemory,
		Meaning:   "Keeps events in memory, as a memory channel does.",
		Note:      "It has transactions: a batch that a sink fails to deliver is retried, where Flume loses it.",
		Properties: with(channelCommon,
			Property{Name: "capacity", Type: Int, Unit: "events", Default: "50", Min: 1, Max: maxInt, Meaning: "Maximum events in the channel."},
			Property{Name: "keep-alive", Type: Duration, Unit: "s", Default: "3", Min: 0, Max: maxInt, Meaning: "How long a put waits for room."},
		),
	},
}

func derbyProperties(names ...string) (properties []Property) {
	for _, name := range names {
		properties = append(properties, Property{Name: name, Type: String, Meaning: "A setting of Flume's Derby database.", Support: Ignored, Note: "There is no database."})
	}
	return properties
}

package kinds

var icebergSink = &Kind{
	Category: Sink, Name: "iceberg",
	Abilities:     ExactlyOnce | NeedsTopic,
	Meaning:       "Writes each topic of a topic channel to an Iceberg table, with upserts by key, and maintains the tables.",
	Note:          "sluice only",
	BatchProperty: "batchSize",
	Properties: with(with(sinkCommon, icebergCatalogProperties...),
		Property{Name: "table", Type: String, Default: "%{topic}", Meaning: "The table's name. %{topic} is the topic's in lower case, with _ for dots and hyphens."},
		Property{Name: "commitInterval", Type: String, Default: "5m", Meaning: "The time between commits, with its unit. A large backlog is committed earlier."},
		Property{Name: "mode", Type: Enum, Values: []string{"auto", "append", "upsert"}, Default: "auto", Meaning: "Whether each record is a row, or replaces the row of its key. auto is upsert for Debezium's events with a key and for a compacted topic."},
		Property{Name: "input", Type: Enum, Values: []string{"auto", "json", "registry", "connect"}, Default: "auto", Meaning: "Whether a body is plain JSON, has the id of a schema in the registry, or is the schema and payload of Kafka Connect's JsonConverter. auto goes by the first record."},
		Property{Name: "unwrap", Type: Enum, Values: []string{"auto", "none", "debezium"}, Default: "auto", Meaning: "Whether a body is a change event of Debezium, which becomes its row. auto goes by the first record."},
		Property{Name: "timeField", Type: String, Meaning: "The path of the field by whose day a new table of appends is partitioned; by default the record's timestamp."},
		Property{Name: "headerColumns", Type: List, Meaning: "Headers that become columns of text, each named with a leading underscore."},
		Property{Name: "addColumns", Type: Bool, Default: "true", Meaning: "Whether the table's schema grows with the records. If not, a record that needs another column is a dead letter."},
		Property{Name: "maintenance", Type: Bool, Default: "true", Meaning: "Whether the sink merges small files and manifests, expires snapshots and deletes its orphan files."},
		Property{Name: "maxSnapshots", Type: Int, Default: "100", Min: 1, Max: 100_000, Meaning: "About how many snapshots maintenance keeps, unless the table has history.expire.max-snapshot-age-ms."},
		Property{Name: "batchSize", Type: Int, Unit: "events", Default: "1000", Min: 1, Max: 100_000, Meaning: "Maximum events per batch."},
	),
}

package kinds

var icebergSink = &Kind{
	Category: Sink, Name: "iceberg",
	Abilities:     ExactlyOnce | NeedsTopic,
	StandIn:       StandIn{Name: "scratch tables"},
	Meaning:       "Writes each topic of a topic channel to an Iceberg table, with upserts by key, and maintains the tables.",
	Note:          "sluice only",
	BatchProperty: "batchSize",
	Properties: with(with(sinkCommon, icebergCatalogProperties...),
		Property{Name: "table", Type: String, Default: "%{topic}", Meaning: "The table's name. %{topic} is the topic's in lower case, with _ for dots and hyphens."},
		Property{Name: "commitInterval", Type: String, Default: "5m", Meaning: "The time between commits, with its unit. A large backlog is committed earlier."},
		Property{Name: "mode", Type: Enum, Values: []string{"auto", "append", "upsert"}, Default: "auto", Meaning: "Whether each record is a row, or replaces the row of its key. auto is upsert for Debezium's events with a key and for a compacted topic."},
		Property{Name: "input", Type: Enum, Values: []string{"auto", "json", "registry", "connect"}, Default: "auto", Meaning: "Whether a body is plain JSON, has the id of a schema in the registry, or is the schema and payload of Kafka Connect's JsonConverter. auto goes by the first record."},
		Property{Name: "unwrap", Type: Enum, Values: []string{"auto", "none", "debezium"}, Default: "auto", Meaning: "Whether a body is a change event of Debezium, which becomes its row. auto goes by the first record."},
		Property{Name: "timeField", Type: String, Meaning: "The path of the field by whose day a new table of appends is partitioned: a time, a date, or a count since 1970. A record without it uses its own timestamp."},
		Property{Name: "timeZone", Type: String, Default: "UTC", Meaning: "The zone of a timeField without an offset, and of the names of zones in it."},
		Property{Name: "headerColumns", Type: List, Meaning: "Headers that become columns of text, each named with a leading underscore."},
		Property{Name: "addColumns", Type: Bool, Default: "true", Meaning: "Whether the table's schema grows with the records. If not, a record that needs another column is a dead letter."},
		maxRewriteBytes,
		Property{Name: "maintenance", Type: Bool, Default: "true", Meaning: "Whether the sink merges small files and manifests, expires snapshots and deletes its orphan files."},
		Property{Name: "maxSnapshots", Type: Int, Default: "100", Min: 1, Max: 100_000, Meaning: "About how many snapshots maintenance keeps, unless the table has history.expire.max-snapshot-age-ms."},
		Property{Name: "batchSize", Type: Int, Unit: "events", Default: "1000", Min: 1, Max: 100_000, Meaning: "Maximum events per batch."},
	),
}

// icebergCatalogProperties say where the iceberg sink's tables are, and how it logs in there.
var icebergCatalogProperties = []Property{
	{Name: "warehouse", Type: String, Meaning: "The directory of the tables: file:///DIR, hdfs://NAMENODE/DIR or s3://BUCKET/PREFIX. With a catalog it is optional, and is what the catalog calls its warehouse."},
	{Name: "namespace", Type: String, Meaning: "The namespace of the tables, with dots between its levels. In a catalog the default is default; in a directory there is none."},
	{Name: "catalog", Type: String, Meaning: "The URL of a REST catalog, without /v1. Without it, a table's directory says which version is current."},
	{Name: "catalog.token", Type: String, Secret: true, Meaning: "A bearer token for the catalog."},
	{Name: "catalog.credential", Type: String, Secret: true, Meaning: "CLIENT_ID:SECRET, for which an OAuth2 server gives tokens."},
	{Name: "catalog.tokenEndpoint", Type: String, Meaning: "The URL at which catalog.credential gets tokens; the default is the catalog's /v1/oauth/tokens."},
	{Name: "catalog.scope", Type: String, Default: "catalog", Meaning: "The OAuth2 scope of those tokens."},
	{Name: "catalog.signingName", Type: String, Meaning: "The AWS service for which requests are signed with SigV4 and the node's AWS credentials: glue, s3tables or execute-api."},
	{Name: "catalog.signingRegion", Type: String, Meaning: "The region of those signatures; the default is that in the catalog's host name, or else the node's."},
	{Name: "catalog.header.<name>", Type: String, Secret: true, Meaning: "An HTTP header for every request to the catalog."},
	{Name: "catalog.caFile", Type: Path, Meaning: "A PEM file with the CA certificates of the catalog and the token endpoint, in place of the system's."},
	{Name: "catalog.vendedCredentials", Type: Bool, Default: "true", Meaning: "Whether S3 is reached with the credentials and the endpoint that the catalog gives, if any, in place of the node's own."},
	{Name: "catalog.location", Type: String, Meaning: "The directory for new tables, which lie in NAMESPACE/TABLE below it; by default warehouse if that is a directory, or else the catalog's choice. Glue needs one."},
	{Name: "kerberosPrincipal", Type: String, Meaning: "The Kerberos principal for HDFS; without it, the ticket cache is used."},
	{Name: "kerberosKeytab", Type: Path, Meaning: "The keytab of that principal."},
}

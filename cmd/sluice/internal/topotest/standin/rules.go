package standin

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// rule says what a test does with a kind. Its lists hold names from the kind's table,
// separated by spaces, or patterns in that table's form. Numbers, booleans, enums, regular
// expressions and character sets are kept unless they are listed. Any other property that
// is not listed is left out, and fails TestStandinEveryKindHasARule.
type rule struct {
	keep string // harmless
	drop string // left out, and reported: credentials, TLS, other servers
	set  string // left to apply
	// swapped is true if another kind runs instead, with none of this one's own properties.
	swapped   bool
	apply     func(*component)
	applyPart func(c *component, prefix string)
}

type action int

const (
	unlisted action = iota
	keep
	drop
	skip // left out silently: it has no effect, or gets a new value
)

func (r rule) action(kind *kinds.Kind, name string) action {
	listed := func(list string) bool {
		return slices.ContainsFunc(strings.Fields(list), func(pattern string) bool { return (&kinds.Property{Name: pattern}).Matches(name) })
	}
	p, known := kind.Property(name)
	switch {
	case !known:
		return drop
	case listed("type channel channels " + r.set), p.Type == kinds.Class:
		return skip
	case listed("interceptors " + r.keep):
		return keep
	case listed(r.drop):
		return drop
	case p.Support == kinds.Ignored:
		return skip
	case p.Type == kinds.String, p.Type == kinds.Path, p.Type == kinds.List:
		return unlisted
	}
	return keep
}

// ruleFor finds the rule of a built-in kind, or of a Java class that can be swapped.
func ruleFor(kind *kinds.Kind) (rule, bool) {
	if kind.Factory != nil {
		r, ok := javaRules[kind.Category]
		return r, ok
	}
	r, ok := rules[kind.Category][kind.Name]
	return r, ok
}

const (
	tls = " ssl keystore keystore-password keystore-type truststore truststore-password truststore-type " +
		"verify-hostname trust-all-certs exclude-protocols include-protocols "
	syslogFields = " keepFields clientIPHeader clientHostnameHeader format.regex format.search format.replace format.dateFormat "
	fileDirs     = "checkpointDir dataDirs backupCheckpointDir useDualCheckpoints"
	// kafkaServers includes the old names.
	kafkaServers = "kafka.bootstrap.servers brokerList zookeeperConnect migrateZookeeperOffsets " +
		"kafka.producer.bootstrap.servers kafka.consumer.bootstrap.servers "
	kafkaClients = "kafka.producer.* kafka.consumer.*"
)

// kafkaTuning are the client settings that name no server, file, class or credential.
var kafkaTuning = func() string {
	var names []string
	for name := range strings.FieldsSeq(`client.id request.timeout.ms retry.backoff.ms retry.backoff.max.ms metadata.max.age.ms
		acks compression.type linger.ms batch.size max.request.size enable.idempotence transactional.id transaction.timeout.ms
		retries delivery.timeout.ms max.in.flight.requests.per.connection max.block.ms partitioner.ignore.keys
		group.id group.instance.id group.protocol auto.offset.reset enable.auto.commit session.timeout.ms heartbeat.interval.ms
		max.poll.interval.ms max.poll.records fetch.min.bytes fetch.max.bytes max.partition.fetch.bytes fetch.max.wait.ms isolation.level`) {
		names = append(names, "kafka.producer."+name, "kafka.consumer."+name)
	}
	return " " + strings.Join(names, " ")
}()

var javaRules = map[kinds.Category]rule{
	kinds.Source:       {swapped: true, apply: swapForHTTP},
	kinds.Sink:         {swapped: true, apply: swapForCollector},
	kinds.Serializer:   {swapped: true},
	kinds.Deserializer: {swapped: true},
	kinds.Handler:      {swapped: true},
}

// rules has no entries for config filters, which are resolved when the file is read, and for
// HBase's serializers, which go with their sinks.
var rules = map[kinds.Category]map[string]rule{
	kinds.Source: {
		"netcat":              {set: "bind port", apply: netcatSource},
		"netcatudp":           {set: "bind port", keep: "remoteAddressHeader", apply: netcatUDPSource},
		"syslogtcp":           {set: "host port", keep: syslogFields, drop: tls, apply: syslogTCPSource},
		"syslogudp":           {set: "host port", keep: syslogFields, apply: syslogUDPSource},
		"multiport_syslogtcp": {set: "host ports charset.port.*", keep: syslogFields + "portHeader", drop: tls, apply: multiportSource},
		"http":                {set: "bind port", drop: tls + "enableSSL keystorePassword excludeProtocols", apply: httpSource},
		"otlp":                {set: "bind port", drop: tls + "token", apply: otlpSource},
		"avro":                {set: "bind port", drop: tls + "ipFilter ipFilterRules", apply: rpcSource},
		"thrift":              {set: "bind port", drop: tls + "kerberos agent-principal agent-keytab", apply: rpcSource},
		"taildir": {set: "filegroups.* positionFile skipToEnd", keep: "filegroups headers.* fileHeaderKey",
			apply: taildirSource},
		"spooldir": {set: "spoolDir trackerDir quietPeriod", keep: "fileSuffix fileHeaderKey basenameHeaderKey",
			drop: "kerberosPrincipal kerberosKeytab proxyUser", apply: spooldirSource},
		"kafka": {set: kafkaServers, keep: "kafka.topics topic groupId topicHeader header.*" + kafkaTuning, drop: kafkaClients,
			apply: kafkaSource},
		"exec":   {swapped: true, apply: swapForNetcat},
		"sql":    {swapped: true, apply: swapForTaildir},
		"seq":    {swapped: true, apply: swapForHTTP},
		"stress": {swapped: true, apply: swapForHTTP},
	},
	kinds.Channel: {
		"memory":                 {},
		"PseudoTxnMemoryChannel": {},
		"jdbc":                   {},
		"file":                   {set: fileDirs, drop: "encryption.*", apply: fileChannel},
		"spillablememory":        {set: fileDirs, drop: "encryption.*", apply: fileChannel},
		"log":                    {apply: logChannel},
		"topic":                  {keep: "topic group", apply: topicChannel},
		"kafka": {set: kafkaServers + "readSmallestOffset", keep: "kafka.topic topic groupId partitionIdHeader" + kafkaTuning,
			drop: kafkaClients, apply: kafkaChannel},
	},
	kinds.Sink: {
		"file_roll": {set: "sink.directory", apply: fileRollSink},
		"hdfs": {set: "hdfs.path", keep: "hdfs.filePrefix hdfs.fileSuffix hdfs.inUsePrefix hdfs.inUseSuffix hdfs.codeC hdfs.timeZone",
			drop: "hdfs.kerberosPrincipal hdfs.kerberosKeytab hdfs.proxyUser", apply: hdfsSink},
		"avro":   {set: "hostname port", drop: tls, apply: rpcSink},
		"thrift": {set: "hostname port", drop: tls + "kerberos client-principal client-keytab server-principal", apply: rpcSink},
		"http":   {set: "endpoint", keep: "contentTypeHeader acceptHeader", drop: tls, apply: httpSink},
		"otlp":   {set: "endpoint encoding", keep: "resource.*", drop: tls + "token headers.*", apply: otlpSink},
		"elasticsearch": {set: "hostNames", keep: "indexName indexNameBuilder.dateFormat indexNameBuilder.timeZone",
			drop: tls + "username password apiKey", apply: elasticsearchSink},
		"kafka": {set: kafkaServers, keep: "kafka.topic topic topicHeader timestampHeader partitionIdHeader header.* requiredAcks" + kafkaTuning,
			drop: kafkaClients, apply: kafkaSink},
		"logger":     {swapped: true, apply: swapForCollector},
		"null":       {swapped: true, apply: swapForCollector},
		"hbase":      {swapped: true, apply: hbaseSink},
		"hbase2":     {swapped: true, apply: hbaseSink},
		"asynchbase": {swapped: true, apply: hbaseSink},
	},
	kinds.Selector: {
		"replicating":    {keep: "optional"},
		"multiplexing":   {keep: "header mapping.* default optional.*"},
		"load_balancing": {},
	},
	kinds.Processor: {"default": {}, "failover": {}, "load_balance": {}},
	kinds.Interceptor: {
		"timestamp":       {keep: "headerName"},
		"host":            {keep: "hostHeader"},
		"static":          {keep: "key value"},
		"regex_filter":    {},
		"regex_extractor": {keep: "serializers"},
		"search_replace":  {keep: "replaceString"},
		"remove_header":   {keep: "withName fromList"},
		"uuid":            {keep: "headerName prefix"},
		"json":            {keep: "headers.* defaults.* time.field time.format time.zone time.header time.output"},
		"expr":            {keep: "filter headers.* body"},
		"redact":          {keep: "find fields headers mask", set: "hash.secret hash.keyFile", applyPart: redactKey},
	},
	kinds.Extractor: {"default": {keep: "name"}, "millis": {keep: "name pattern"}},
	kinds.Serializer: {
		"text": {}, "header_and_text": {}, "avro_event": {},
		"AvroEventSerializer": {swapped: true}, // an event's header can name a schema anywhere
		"parquet":             {swapped: true},
	},
	kinds.Deserializer: {"line": {}, "blob": {}, "avro": {swapped: true}},
	kinds.Handler:      {"json": {}, "blob": {keep: "mandatoryParameters"}},
	kinds.PathManager:  {"default": {keep: "prefix extension"}, "rolltime": {keep: "prefix extension"}},
}

// redactKey keeps the production key out of the scratch directory, and hashes the same everywhere.
func redactKey(c *component, prefix string) {
	for _, name := range []string{prefix + "hash.secret", prefix + "hash.keyFile"} {
		if c.Settings.Has(name) {
			c.values[prefix+"hash.secret"] = placeholder
			c.note(c.pos(name), name, "the key "+placeholder, false)
		}
	}
}

func fileChannel(c *component) {
	c.values["checkpointDir"], c.values["dataDirs"] = c.dir("checkpoint"), c.dir("data")
	if c.Settings.Has("checkpointDir") {
		c.moved("checkpointDir", "a scratch directory")
	}
}

func logChannel(c *component) {
	if nodes, lower := c.r.atMostNodes(c.values["replicas"]); lower {
		c.values["replicas"] = nodes
		c.changed("replicas", nodes+", the number of nodes")
	}
}

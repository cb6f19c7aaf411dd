package differences

// examples has, by difference.when, a configuration that meets it at its last property, and one
// that cannot meet it. See conf for their form.
var examples = map[string]struct{ meets, avoids string }{
	"a character outside ASCII in a file saved as UTF-8": {
		"hdfs k.hdfs.filePrefix=Köln", "hdfs k.hdfs.filePrefix=K\\u00f6ln",
	},
	"a property of sluice or of a Flume fork that changes events or their place, such as `multiline`": {
		"taildir r.recursive=true", "taildir r.recursive=false",
	},
	"a record that is not a Flume event": {
		"c.type=kafka", "c.type=kafka c.parseAsFlumeEvent=false",
	},
	"new partitions, when the channel starts at `latest`": {
		"c.type=kafka c.kafka.consumer.auto.offset.reset=latest", "c.type=kafka",
	},
	"a batch that a sink fails to deliver": {
		"c.type=org.apache.flume.channel.PseudoTxnMemoryChannel", "",
	},
	"several sinks with no priority, or the same one": {
		"group g.sinks=l,k g.processor.type=failover", "group g.sinks=k,l g.processor.type=failover",
	},
	"one of several required channels is full": {
		"two r.channels=c,d", "two r.channels=c,d r.selector.optional=d",
	},
	"`search_replace` when a full channel makes the source retry": {
		"r.type=stress r.interceptors=i i.searchPattern=a i.type=search_replace", "r.type=stress",
	},
	"`search_replace` masks text that `regex_extractor` has copied to a header": {
		"extractor i.regex=(a) r.interceptors=i,j r.interceptors.j.searchPattern=a r.interceptors.j.replaceString=X r.interceptors.j.type=search_replace",
		"extractor i.regex=(a) r.interceptors=i,j r.interceptors.j.type=search_replace r.interceptors.j.searchPattern=a",
	},
	"a group of `regex_extractor` that takes no part in the match": {
		"extractor i.regex=(a)?", "extractor i.regex=(a)",
	},
	"a time that `regex_extractor` cannot parse": {
		"extractor i.regex=(a) i.serializers.s.pattern=yyyy i.serializers.s.type=millis", "extractor i.regex=(a)",
	},
	"a date pattern without a year, with a zone's name or a final `'Z'`, or with `hh` but no `a`": {
		"extractor i.regex=(a) i.serializers.s.type=millis i.serializers.s.pattern=MMdd",
		"extractor i.regex=(a) i.serializers.s.pattern=yyyyMMdd i.serializers.s.type=millis",
	},
	"a pattern with look-around, back references or possessive quantifiers takes over a second": {
		"extractor i.regex=(a)(?!b)", "extractor i.regex=(a)(?:b)",
	},
	"a character that only a superset of GB2312, Shift_JIS or EUC-KR has": {
		"exec r.charset=gb2312", "exec r.charset=GBK",
	},
	"bytes that are invalid in `charset`": {
		"exec", "exec r.charset=ISO-8859-1",
	},
	"output while the channel is full": {
		"exec", "",
	},
	"a line over 64 MiB": {
		"exec", "",
	},
	"a restart": {
		"r.type=seq", "",
	},
	"new partitions or topics, when the source starts at `latest`": {
		"r.type=org.apache.flume.source.kafka.KafkaSource", "r.type=org.apache.flume.source.kafka.KafkaSource r.kafka.consumer.auto.offset.reset=earliest",
	},
	"`incremental.column.name`": {
		"r.type=sql r.incremental.column.name=id", "r.type=sql",
	},
	"a file is renamed, and still matches": {
		"taildir r.filegroups.f=/l/a.log.*", "taildir",
	},
	"a file is rotated out of the pattern before a restart": {
		"taildir", "",
	},
	"a truncated file has grown past the position again": {
		"taildir", "",
	},
	"`*` or `?` in a directory": {
		"taildir r.filegroups.f=/l/*/a", "taildir r.filegroups.f=/l/a.*",
	},
	"a changed or unreadable file, or a reused name": {
		"spooldir", "",
	},
	"a completed file grows": {
		"spooldir", "",
	},
	"`followSymlinks` is not set": {
		"spooldir", "spooldir r.followSymlinks=always",
	},
	"`verify-hostname` is not set": {
		"k.hostname=localhost k.port=1 k.ssl=true k.type=avro", "k.hostname=localhost k.port=1 k.type=avro",
	},
	"a line of exactly `maxLineLength`": {
		"spooldir", "spooldir r.deserializer=avro",
	},
	"JSON sent as `text/plain` without a charset": {
		"r.type=http", "r.type=http r.handler=blob",
	},
	"JSON in another character set": {
		"r.type=http", "r.type=http r.handler=blob",
	},
	"a JSON header whose value is `null`": {
		"r.type=http", "r.type=http r.handler=blob",
	},
	"a request with `Content-Encoding`": {
		"r.type=http", "",
	},
	"a request over 32 MiB": {
		"r.type=http", "r.type=http r.maxRequestBytes=99999999",
	},
	"a call over 65 MiB": {
		"r.type=avro", "",
	},
	"bytes that are invalid in `encoding`": {
		"r.type=netcat", "r.encoding=ISO-8859-1",
	},
	"no `remoteAddressHeader`": {
		"r.type=netcatudp", "r.type=netcatudp r.remoteAddressHeader=from",
	},
	"a datagram over 2,048 bytes": {
		"r.type=syslogudp", "r.type=syslogtcp",
	},
	"messages while the channel is full": {
		"r.type=syslogudp", "",
	},
	"CR before the newline": {
		"r.type=syslogtcp", "",
	},
	"a time with a fraction": {
		"r.type=syslogtcp", "r.type=multiport_syslogtcp",
	},
	"an invalid message": {
		"r.type=syslogtcp", "",
	},
	"a message that ends in CR": {
		"r.type=syslogtcp", "r.type=multiport_syslogtcp",
	},
	"octet counting": {
		"r.type=syslogtcp", "r.type=syslogudp",
	},
	"a last line without a newline": {
		"r.type=syslogtcp", "r.type=syslogudp",
	},
	"a time such as `Jan 2 10:00:00`": {
		"r.type=multiport_syslogtcp", "r.type=syslogtcp",
	},
	"an ISO time without a zone": {
		"r.type=multiport_syslogtcp", "",
	},
	"the host `-`": {
		"r.type=multiport_syslogtcp", "",
	},
	"a port with another character set": {
		"r.type=multiport_syslogtcp r.charset.default=GBK", "r.type=multiport_syslogtcp r.charset.default=utf8",
	},
	"a folder `..` or a control character in a header, or over 32 slashes, 512 bytes, or 255 in a name": {
		"static i.value=../a hdfs k.hdfs.path=/o/%{key}", "static i.value=2027/01/02 hdfs k.hdfs.path=/o/%{key}",
	},
	"a slash in a header, with `pathHeaderAllowSlash = false` or a store in which an earlier release ran this sink": {
		"static i.value=a/b hdfs k.pathHeaderAllowSlash=false k.hdfs.path=/o/%{key}", "static i.value=a/b hdfs k.hdfs.path=/o/%{key}",
	},
	"a header in a folder `NAME=VALUE` is empty, or has a slash or a character such as `:`, `=` or `%`": {
		"hdfs k.hdfs.path=/o/h=%{host}", "r.interceptors=i i.type=host hdfs k.hdfs.path=/o/h=%{host}",
	},
	"`hdfs.path` begins with a header that holds an absolute path or a URL": {
		"static i.value=/a hdfs k.hdfs.path=%{key}/o", "static i.value=/a hdfs k.hdfs.path=/o/%{key}",
	},
	"a colon in a name in HDFS": {
		"hdfs k.hdfs.path=hdfs://nn:8020/%H:%M", "hdfs k.hdfs.path=hdfs://nn:8020/%H",
	},
	"`%{body.FIELD}` without such a header": {
		"hdfs k.hdfs.path=/o/%{body.a}", "hdfs k.hdfs.path=/o/%{a}",
	},
	"`hdfs.inUsePrefix`, when a header in `hdfs.filePrefix` has slashes": {
		"taildir r.fileHeader=true hdfs k.hdfs.filePrefix=%{file} k.hdfs.inUsePrefix=_", "hdfs k.hdfs.inUsePrefix=_",
	},
	"an event without a `timestamp` header": {
		"hdfs k.hdfs.path=/o/%Y", "hdfs k.hdfs.path=/o/%Y k.hdfs.useLocalTimeStamp=true",
	},
	"a `timestamp` header that is not in milliseconds": {
		"r.type=avro hdfs k.hdfs.path=/o/%Y", "r.type=avro stamp hdfs k.hdfs.path=/o/%Y",
	},
	"`%%` for an event without a `timestamp`": {
		"hdfs k.hdfs.path=/o/%%", "stamp hdfs k.hdfs.path=/o/%%",
	},
	"a time zone that Java does not know, such as `UTC+8` or `+08:00`": {
		"hdfs k.hdfs.path=/o/%H k.hdfs.timeZone=UTC+8", "hdfs k.hdfs.path=/o/%H k.hdfs.timeZone=GMT+8",
	},
	"rounding when daylight saving time ends": {
		"hdfs k.hdfs.path=/o/%s k.hdfs.timeZone=Europe/Berlin k.hdfs.round=true", "hdfs k.hdfs.path=/o/%s k.hdfs.timeZone=UTC k.hdfs.round=true",
	},
	"a folder after the first escape is a symbolic link out of the path": {
		"hdfs k.hdfs.path=file:///o/%Y", "hdfs k.hdfs.path=hdfs://nn/%Y",
	},
	"the file system refuses a folder that a header names": {
		"r.type=avro hdfs k.hdfs.path=/o/%{a}", "r.type=avro hdfs",
	},
	"its open files after a crash": {
		"hdfs", "",
	},
	"in-use files that a killed Flume left": {
		"hdfs", "hdfs k.hdfs.emptyInUseSuffix=true",
	},
	"an event without a valid Avro schema": {
		"hdfs k.hdfs.fileType=DataStream k.serializer=org.apache.flume.sink.hdfs.AvroEventSerializer$Builder", "hdfs",
	},
	"a SequenceFile's key, from a `timestamp` in another unit": {
		"r.type=avro hdfs", "r.type=avro hdfs k.hdfs.fileType=DataStream",
	},
	"bzip2 and LZO files": {
		"hdfs k.hdfs.codeC=lzop", "hdfs k.hdfs.codeC=gzip",
	},
	"files on a local disk": {
		"hdfs k.hdfs.path=file:///o", "hdfs",
	},
	"the order of headers in `header_and_text`": {
		"k.type=file_roll k.sink.serializer=header_and_text", "hdfs k.serializer=header_and_text",
	},
	"`maxBytesToLog`": {
		"k.type=logger k.maxBytesToLog=64", "k.type=logger",
	},
	"an event that the server accepts": {
		"k.type=http", "k.type=http k.rollback.200=false",
	},
	"a refused event that is not retried": {
		"k.type=http k.rollback.4XX=false", "k.type=http k.rollback.200=false",
	},
	"a redirect": {
		"k.type=http", "",
	},
	"an oversized event or an invalid topic": {
		"k.type=kafka", "",
	},
	"the date format or time zone of index names": {
		"k.type=elasticsearch k.indexNameBuilder.dateFormat=yyyy", "k.type=elasticsearch k.indexNameBuilder.dateFormat=yyyy-MM-dd",
	},
	"a Logstash document of an event without a `timestamp`": {
		"k.type=elasticsearch", "stamp k.type=elasticsearch",
	},
	"a header in `indexName` with capitals or forbidden characters": {
		"static i.value=Web k.type=elasticsearch k.indexName=%{key}", "static i.value=web k.type=elasticsearch k.indexName=%{key}",
	},
	"document ids and types": {
		"k.type=elasticsearch", "",
	},
	"an event that the server rejects": {
		"k.type=hbase", "",
	},
	"row keys with `suffix = timestamp`": {
		"k.type=hbase k.serializer.suffix=timestamp", "k.type=hbase",
	},
	"a body that `serializer.regex` does not match": {
		"k.type=hbase k.serializer=regex k.serializer.regex=(a)", "k.type=hbase",
	},
	"a stop during which retention passes the position, or partitions or topics appear": {
		"r.type=org.apache.flume.source.kafka.KafkaSource", "r.type=org.apache.flume.source.kafka.KafkaSource r.kafka.consumer.auto.offset.reset=earliest",
	},
	"tombstones, record headers and timestamps on their way to a Kafka sink or channel, or to another agent": {
		"k.kafka.bootstrap.servers=localhost:1 k.kafka.topic=u k.type=kafka r.type=org.apache.flume.source.kafka.KafkaSource", "r.type=org.apache.flume.source.kafka.KafkaSource",
	},
	"another topology of the node reads the same topic in the default group, for other sinks": {
		"r.type=org.apache.flume.source.kafka.KafkaSource", "r.type=org.apache.flume.source.kafka.KafkaSource r.kafka.consumer.group.id=g",
	},
	"a stop during which retention passes the position, or partitions appear": {
		"c.type=kafka c.kafka.consumer.auto.offset.reset=latest", "c.type=kafka",
	},
	"the header `topic` that a Kafka source has set": {
		"r.type=org.apache.flume.source.kafka.KafkaSource k.type=kafka k.kafka.bootstrap.servers=localhost:1 k.kafka.topic=u", "k.type=kafka k.kafka.bootstrap.servers=localhost:1 k.kafka.topic=u",
	},
	"a position file that another sluice source wrote": {
		"taildir", "",
	},
	"an idle file ends inside a line": {
		"taildir", "",
	},
	"a file with the byte order mark of UTF-16 or UTF-32": {
		"taildir", "taildir r.inputCharset=UTF-8",
	},
	"a compressed file or an archive": {
		"spooldir", "spooldir r.deserializer=blob",
	},
	"a second source on the same files": {
		"spooldir", "",
	},
	"a command is killed within a line": {
		"exec", "",
	},
	"a connection ends within a line": {
		"r.type=netcat", "exec",
	},
	"a datagram of several lines": {
		"r.type=netcatudp", "",
	},
	"a NUL byte at the end of a datagram": {
		"r.type=syslogudp", "",
	},
	"`kafka.consumer.isolation.level` is not set": {
		"r.type=org.apache.flume.source.kafka.KafkaSource", "r.type=org.apache.flume.source.kafka.KafkaSource r.kafka.consumer.isolation.level=read_committed",
	},
	"`kafka.producer.enable.idempotence` is not set": {
		"k.kafka.bootstrap.servers=localhost:1 k.kafka.topic=u k.type=kafka", "k.kafka.bootstrap.servers=localhost:1 k.kafka.topic=u k.type=kafka k.kafka.producer.enable.idempotence=false",
	},
	"`kafka.producer.acks` is not set": {
		"k.kafka.bootstrap.servers=localhost:1 k.kafka.topic=u k.type=kafka", "k.kafka.bootstrap.servers=localhost:1 k.kafka.topic=u k.type=kafka k.requiredAcks=1",
	},
	"`onInvalid` of the interceptor `search_replace` is not set": {
		"r.interceptors=i i.searchPattern=a i.type=search_replace", "r.interceptors=i i.searchPattern=a i.type=search_replace i.onInvalid=keep",
	},
	"`maxLineLength` of the deserializer `line` is not set": {
		"spooldir", "spooldir r.deserializer.maxLineLength=100",
	},
	"`dropBOM` of the deserializer `line` is not set": {
		"spooldir", "spooldir r.deserializer.dropBOM=false",
	},
	"`max-line-length` is not set": {
		"r.type=netcat", "r.max-line-length=100",
	},
	"`eventSize` is not set": {
		"r.type=syslogtcp", "r.type=syslogtcp r.eventSize=100",
	},
	"`splitAtNul` is not set": {
		"r.type=syslogtcp", "r.type=syslogtcp r.splitAtNul=false",
	},
	"`count.rows` is not set": {
		"r.type=sql", "r.type=sql r.count.rows=true",
	},
	"`check.sequence` is not set": {
		"r.type=sql", "r.type=sql r.check.sequence=false",
	},
	"`dropBOM` is not set": {
		"taildir", "taildir r.dropBOM=false",
	},
	"`copyTruncate` is not set": {
		"taildir", "taildir r.copyTruncate=false",
	},
	"`gzipFiles` is not set": {
		"taildir", "taildir r.gzipFiles=skip",
	},
}

package kinds

import "math"

const (
	maxInt  = math.MaxInt32 // the largest Java int
	maxLong = math.MaxInt64
	maxPort = 65535
)

// with is common followed by own.
func with(common []Property, own ...Property) []Property {
	return append(common[:len(common):len(common)], own...)
}

// typeOnly is the table of a part whose type stands beside its properties.
var typeOnly = []Property{
	{Name: "type", Type: String, Required: true, Meaning: "The type: an alias or a Java class name."},
}

var sourceCommon = []Property{
	{Name: "type", Type: String, Required: true, Meaning: "The source type: an alias or a Java class name."},
	{Name: "channels", Type: List, Required: true, Meaning: "The channels that the source puts its events into."},
	{Name: "selector.type", Type: Class, Category: Selector, Default: "replicating", Meaning: "How the channels of each event are chosen."},
	{Name: "interceptors", Type: List, Meaning: "The interceptors that run over each batch, in this order."},
	{Name: "interceptors.<name>.type", Type: Class, Category: Interceptor, Meaning: "The interceptor type."},
	deadLetterMaxBytes, deadLetterWhenFull,
}

// pollableCommon are the properties of a source that Flume polls, and that waits here.
var pollableCommon = with(sourceCommon,
	Property{Name: "backoffSleepIncrement", Type: Duration, Unit: "ms", Default: "1000", Min: 0, Max: maxLong, Meaning: "Flume's backoff increment after an empty poll.", Support: Ignored, Note: unpolled},
	Property{Name: "maxBackoffSleep", Type: Duration, Unit: "ms", Default: "5000", Min: 0, Max: maxLong, Meaning: "Flume's maximum backoff between polls.", Support: Ignored, Note: unpolled},
)

const unpolled = "There is no backoff: the source continues as soon as there are events and the channel has room."

var sinkCommon = []Property{
	{Name: "type", Type: String, Required: true, Meaning: "The sink type: an alias or a Java class name."},
	{Name: "channel", Type: String, Required: true, Meaning: "The channel that the sink takes its events from."},
	{Name: "deadLetter.afterFailures", Type: Int, Default: "0", Min: 0, Max: maxInt, Meaning: "How often an event may fail on its own before it becomes a dead letter; 0 retries forever, as Flume does.", Support: Noted, Note: "sluice only"},
	deadLetterMaxBytes, deadLetterWhenFull,
}

// BatchDuration is the property that limits how long a partial batch waits for more events.
// A custom sink that declares it as a Duration gets its batches by the same rule.
const BatchDuration = "batchDurationMillis"

// batchDuration declares BatchDuration with a default in ms. more continues its meaning.
func batchDuration(ms, more string) Property {
	return Property{
		Name: BatchDuration, Type: Duration, Unit: "ms", Default: ms, Min: 0, Max: 60_000, Support: Noted, Note: "sluice only",
		Meaning: "The longest that a partial batch waits for more events" + more + ".",
	}
}

// The defaults of BatchDuration, by what a batch costs.
var (
	noWait      = batchDuration("0", "")
	hopWait     = batchDuration("100", "")                                                // the next hop adds its own
	fileWait    = batchDuration("500", "; the default is 5 where a kill would lose them") // below the shortest hdfs.idleTimeout
	requestWait = batchDuration("1000", "; the default is 100 where a kill would lose them")
	codecWait   = batchDuration("100", "; with compression the default is 1000, unless a kill would lose them")
)

// The bound of a source's or sink's dead-letter queue.
var (
	deadLetterMaxBytes = Property{Name: "deadLetter.maxBytes", Type: Long, Unit: "bytes", Default: "1073741824", Min: 0, Max: maxLong, Meaning: "The size at which the dead-letter queue is full; 0 is no limit.", Support: Noted, Note: "sluice only"}
	deadLetterWhenFull = Property{Name: "deadLetter.whenFull", Type: Enum, Values: []string{"block", "discard"}, Default: "block", Meaning: "Whether a full dead-letter queue holds up the flow, or discards and counts new letters.", Support: Noted, Note: "sluice only"}
)

var channelCommon = []Property{
	{Name: "type", Type: String, Required: true, Meaning: "The channel type: an alias or a Java class name."},
}

const keystoreNote = "A PEM file with the certificate chain and the private key is read as well; the format is detected from the content, not from keystore-type."

// tlsLimits are the versions and ciphers of TLS, of a listener and of a sink.
var tlsLimits = []Property{
	{Name: "exclude-protocols", Type: List, Default: "SSLv3", Meaning: "The TLS versions that are refused.", Support: Noted, Note: "TLS 1.2 is the lowest version in any case."},
	{Name: "include-protocols", Type: List, Meaning: "The TLS versions that are accepted.", Support: Noted, Note: "TLS 1.2 is the lowest version in any case."},
	{Name: "exclude-cipher-suites", Type: List, Meaning: "The cipher suites that are refused.", Support: Ignored, Note: "Go's list of secure cipher suites is used."},
	{Name: "include-cipher-suites", Type: List, Meaning: "The cipher suites that are accepted.", Support: Ignored, Note: "Go's list of secure cipher suites is used."},
}

// serverTLS are the properties of a listener that can speak TLS.
var serverTLS = with([]Property{
	{Name: "ssl", Type: Bool, Default: "false", Meaning: "Whether clients must use TLS."},
	{Name: "keystore", Type: Path, Meaning: "The file with the certificate and its private key.", Support: Noted, Note: keystoreNote},
	{Name: "keystore-password", Type: String, Meaning: "The password of the keystore; a PEM file has none."},
	{Name: "keystore-type", Type: Enum, Default: "JKS", Values: []string{"JKS", "PKCS12", "PEM"}, Meaning: "The format of the keystore.", Support: Noted, Note: keystoreNote},
}, tlsLimits...)

const truststoreNote = "A PEM file with certificates is read as well; the format is detected from the content, not from truststore-type."

// clientTLS are the properties of a sink that can speak TLS.
var clientTLS = with([]Property{
	{Name: "ssl", Type: Bool, Default: "false", Meaning: "Whether to connect with TLS."},
	{Name: "truststore", Type: Path, Meaning: "The file with trusted certificates; the default is the system's.", Support: Noted, Note: truststoreNote},
	{Name: "truststore-password", Type: String, Meaning: "The password of the truststore; a PEM file has none."},
	{Name: "truststore-type", Type: Enum, Default: "JKS", Values: []string{"JKS", "PKCS12", "PEM"}, Meaning: "The format of the truststore.", Support: Noted, Note: truststoreNote},
	{Name: "verify-hostname", Type: Bool, Default: "true", Needs: "ssl", Meaning: "Whether the server's certificate must be for hostname.",
		Flume: &FlumeDefault{"false", "send events to a server whose certificate is for any other host"}},
	{Name: "trust-all-certs", Type: Bool, Default: "false", Meaning: "Whether to accept any certificate, even a forged one."},
}, tlsLimits...)

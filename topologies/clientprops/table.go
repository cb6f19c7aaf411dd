package clientprops

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/topologies/configs"
)

const ours = "sluice's client sets it automatically"

const (
	batchMax    = 1_000_012 // bytes: what franz-go puts in a batch unless told otherwise
	requestHead = 512       // bytes of a request that are not its batch's
)

// properties are the names that Kafka's clients know.
var properties = withSecurity(map[string]property{
	// Both.
	"bootstrap.servers":                      {apply: bootstrapServers},
	"client.id":                              {apply: clientID},
	"client.rack":                            text(kgo.Rack),
	"metadata.max.age.ms":                    millis(naturalLong, bounds{LookAgain.Milliseconds(), 3_600_000}, kgo.MetadataMaxAge),
	"request.timeout.ms":                     millis(naturalInt, bounds{100, 900_000}, kgo.RequestTimeoutOverhead),
	"connections.max.idle.ms":                {apply: idleTimeout},
	"socket.connection.setup.timeout.ms":     millis(anyLong, bounds{100, math.MaxInt32}, kgo.DialTimeout),
	"retry.backoff.ms":                       numeric(naturalLong, bounds{10, 3_600_000}, nil),
	"retry.backoff.max.ms":                   numeric(naturalLong, bounds{10, 3_600_000}, nil),
	"reconnect.backoff.max.ms":               numeric(naturalLong, bounds{10, 3_600_000}, nil),
	"reconnect.backoff.ms":                   {inert: "retry.backoff.ms applies to connections too"},
	"send.buffer.bytes":                      {inert: "the operating system chooses", quiet: true},
	"receive.buffer.bytes":                   {inert: "the operating system chooses", quiet: true},
	"client.dns.lookup":                      {inert: ours, quiet: true},
	"interceptor.classes":                    {apply: noInterceptors},
	"metric.reporters":                       {inert: "metrics are at /metrics"},
	"metrics.num.samples":                    {inert: "metrics are at /metrics", quiet: true},
	"metrics.sample.window.ms":               {inert: "metrics are at /metrics", quiet: true},
	"metrics.recording.level":                {inert: "metrics are at /metrics", quiet: true},
	"enable.metrics.push":                    {inert: "metrics are at /metrics", quiet: true},
	"auto.include.jmx.reporter":              {inert: "there is no JMX", quiet: true},
	"socket.connection.setup.timeout.max.ms": {inert: ours, quiet: true},

	// Producers.
	"acks": {side: Producer, apply: func(c *Client, s string) error {
		switch s {
		case "all", "-1":
			c.Options = append(c.Options, kgo.RequiredAcks(kgo.AllISRAcks()))
		case "1":
			c.Options = append(c.Options, kgo.RequiredAcks(kgo.LeaderAck()))
		case "0":
			c.Options = append(c.Options, kgo.RequiredAcks(kgo.NoAck()))
		default:
			return fmt.Errorf("%q: want all, -1, 0 or 1", s)
		}
		return nil
	}},
	"compression.type": {side: Producer, apply: func(c *Client, s string) error {
		codec, err := Codec(s)
		if err == nil {
			c.Options = append(c.Options, kgo.ProducerBatchCompression(codec))
		}
		return err
	}},
	"compression.gzip.level": {side: Producer, inert: ours},
	"compression.lz4.level":  {side: Producer, inert: ours},
	"compression.zstd.level": {side: Producer, inert: ours},
	"linger.ms":              sided(Producer, millis(naturalLong, bounds{0, 60_000}, kgo.ProducerLinger)),
	"batch.size": sided(Producer, numeric(naturalInt, bounds{0, payloadMax}, func(c *Client, n int64) {
		// Kafka's producer and a Writer take larger records; a client of franz-go
		// refuses them. So for one it can only raise the bound.
		if _, bounded := c.values["max.request.size"]; n > batchMax && !bounded {
			c.Options = append(c.Options, kgo.ProducerBatchMaxBytes(int32(n)))
		}
	})),
	"max.request.size": sided(Producer, numeric(naturalInt, bounds{1024, payloadMax}, func(c *Client, n int64) {
		c.Options = append(c.Options, kgo.BrokerMaxWriteBytes(int32(n)), kgo.ProducerBatchMaxBytes(int32(n)-requestHead))
	})),
	"buffer.memory": {side: Producer, inert: "other limits bound the data in flight", quiet: true},
	"enable.idempotence": {side: Producer, apply: func(_ *Client, s string) error {
		_, err := boolean(s)
		return err
	}},
	"transactional.id": {side: Producer, apply: func(c *Client, s string) error {
		if c.TransactionalID = s; s != "" {
			c.Options = append(c.Options, kgo.TransactionalID(s))
		}
		return nil
	}},
	"transaction.timeout.ms": sided(Producer, millis(anyInt, positiveInt, kgo.TransactionTimeout)),
	"retries": sided(Producer, numeric(naturalInt, naturalInt, func(c *Client, n int64) {
		c.Options = append(c.Options, kgo.RecordRetries(int(n)))
	})),
	"delivery.timeout.ms": {side: Producer, apply: deliveryTimeout},
	"max.in.flight.requests.per.connection": sided(Producer, numeric(positiveInt, bounds{1, 1000}, func(c *Client, n int64) {
		c.inFlight = int(n)
	})),
	"max.block.ms":                             sided(Producer, numeric(naturalLong, bounds{100, math.MaxInt32}, nil)),
	"key.serializer":                           {side: Producer, apply: bytesOnly},
	"value.serializer":                         {side: Producer, apply: bytesOnly},
	"internal.auto.downgrade.txn.commit":       {side: Producer, inert: ours},
	"metadata.max.idle.ms":                     {side: Producer, inert: ours, quiet: true},
	"partitioner.adaptive.partitioning.enable": {side: Producer, inert: ours, quiet: true},
	"partitioner.availability.timeout.ms":      {side: Producer, inert: ours, quiet: true},
	"partitioner.ignore.keys": {side: Producer, apply: func(c *Client, s string) error {
		ignore, err := boolean(s)
		if err == nil && ignore && c.Spread == ByKey { // partitioner.class wins
			c.spread(Sticky)
		}
		return err
	}},
	"partitioner.class": {side: Producer, apply: func(c *Client, s string) error {
		switch short(s) {
		case "RoundRobinPartitioner":
			c.spread(RoundRobin)
		case "UniformStickyPartitioner":
			c.spread(Sticky)
		case "DefaultPartitioner", "BuiltInPartitioner", "":
		default:
			return fmt.Errorf("%q: Java classes cannot be loaded; want DefaultPartitioner, RoundRobinPartitioner or UniformStickyPartitioner", s)
		}
		return nil
	}},

	// Consumers.
	"group.id": {side: Consumer, apply: func(c *Client, s string) error {
		c.Group = s
		return nil
	}},
	"group.instance.id": {side: Consumer, apply: func(c *Client, s string) error {
		if s != "" {
			c.Options = append(c.Options, kgo.InstanceID(s))
		}
		return nil
	}},
	"group.protocol":        {side: Consumer, apply: oneOf("classic", "consumer")},
	"group.remote.assignor": {side: Consumer, apply: oneOf("uniform", "range")},
	"auto.offset.reset": {side: Consumer, apply: func(c *Client, s string) error {
		switch s {
		case "earliest":
			c.Options = append(c.Options, kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		case "latest":
			c.Options = append(c.Options, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
		case "none":
			c.Options = append(c.Options, kgo.ConsumeResetOffset(kgo.NoResetOffset()))
		default:
			return fmt.Errorf("%q: want earliest, latest or none", s)
		}
		return nil
	}},
	"enable.auto.commit": {side: Consumer, apply: func(c *Client, s string) (err error) {
		c.AutoCommit, err = boolean(s)
		return err
	}},
	"auto.commit.interval.ms": {side: Consumer, inert: ours, quiet: true},
	"session.timeout.ms":      sided(Consumer, millis(anyInt, bounds{100, math.MaxInt32}, kgo.SessionTimeout)),
	"heartbeat.interval.ms":   sided(Consumer, millis(anyInt, bounds{10, math.MaxInt32}, kgo.HeartbeatInterval)),
	"max.poll.interval.ms":    sided(Consumer, millis(positiveInt, bounds{100, math.MaxInt32}, kgo.RebalanceTimeout)),
	"max.poll.records": {side: Consumer, apply: func(c *Client, s string) error {
		n, err := number(s, 1, 1<<31-1)
		c.MaxPoll = int(n)
		return err
	}},
	"fetch.min.bytes":           sided(Consumer, byteCount(kgo.FetchMinBytes)),
	"fetch.max.bytes":           sided(Consumer, byteCount(kgo.FetchMaxBytes)),
	"max.partition.fetch.bytes": sided(Consumer, byteCount(kgo.FetchMaxPartitionBytes)),
	"fetch.max.wait.ms":         sided(Consumer, millis(naturalInt, bounds{10, math.MaxInt32}, kgo.FetchMaxWait)),
	"isolation.level": {side: Consumer, apply: func(c *Client, s string) error {
		switch s {
		case "read_committed":
			c.Options = append(c.Options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		case "read_uncommitted":
			c.Options = append(c.Options, kgo.FetchIsolationLevel(kgo.ReadUncommitted()))
		default:
			return fmt.Errorf("%q: want read_committed or read_uncommitted", s)
		}
		return nil
	}},
	"partition.assignment.strategy":                     {side: Consumer, apply: strategy},
	"key.deserializer":                                  {side: Consumer, apply: bytesOnly},
	"value.deserializer":                                {side: Consumer, apply: bytesOnly},
	"internal.leave.group.on.close":                     {side: Consumer, inert: ours},
	"internal.throw.on.fetch.stable.offset.unsupported": {side: Consumer, inert: ours},
	"check.crcs":                                        {side: Consumer, inert: "checksums are always checked", quiet: true},
	"exclude.internal.topics":                           {side: Consumer, inert: ours, quiet: true},
	"default.api.timeout.ms":                            {side: Consumer, inert: ours, quiet: true},
	"allow.auto.create.topics": {side: Consumer, apply: func(c *Client, s string) error {
		allow, err := boolean(s)
		if err == nil && allow {
			c.Options = append(c.Options, kgo.AllowAutoTopicCreation())
		}
		return err
	}},
})

func text[O kgo.Opt](option func(string) O) property {
	return property{apply: func(c *Client, s string) error {
		c.Options = append(c.Options, option(s))
		return nil
	}}
}

func sided(side Side, p property) property {
	p.side = side
	return p
}

func noInterceptors(_ *Client, s string) error {
	if classes := configs.Members(s); len(classes) > 0 {
		return fmt.Errorf("%q: Java classes cannot be loaded; use an interceptor of the agent", classes[0])
	}
	return nil
}

// bytesOnly remarks on a serializer or deserializer that would change the bytes.
func bytesOnly(c *Client, s string) error {
	switch strings.TrimSuffix(strings.TrimSuffix(short(s), "Serializer"), "Deserializer") {
	case "String", "ByteArray", "Bytes", "ByteBuffer", "":
	default:
		c.remark(c.current, "is accepted but has no effect: Java classes cannot be loaded, and records pass as bytes")
	}
	return nil
}

func oneOf(words ...string) func(*Client, string) error {
	return func(_ *Client, s string) error {
		for _, w := range words {
			if s == w {
				return nil
			}
		}
		return fmt.Errorf("%q: want %s", s, strings.Join(words, " or "))
	}
}

// Codec is the codec that compression.type names.
func Codec(s string) (kgo.CompressionCodec, error) {
	switch s {
	case "none", "":
		return kgo.NoCompression(), nil
	case "gzip":
		return kgo.GzipCompression(), nil
	case "snappy":
		return kgo.SnappyCompression(), nil
	case "lz4":
		return kgo.Lz4Compression(), nil
	case "zstd":
		return kgo.ZstdCompression(), nil
	}
	return kgo.NoCompression(), fmt.Errorf("%q: want none, gzip, snappy, lz4 or zstd", s)
}

func strategy(c *Client, s string) error {
	var balancers []kgo.GroupBalancer
	for _, class := range configs.Members(s) {
		switch short(class) {
		case "RangeAssignor", "range":
			balancers = append(balancers, kgo.RangeBalancer())
		case "RoundRobinAssignor", "roundrobin":
			balancers = append(balancers, kgo.RoundRobinBalancer())
		case "StickyAssignor", "sticky":
			balancers = append(balancers, kgo.StickyBalancer())
		case "CooperativeStickyAssignor", "cooperative-sticky":
			balancers = append(balancers, kgo.CooperativeStickyBalancer())
		default:
			return fmt.Errorf("%q: Java classes cannot be loaded; want RangeAssignor, RoundRobinAssignor, StickyAssignor or CooperativeStickyAssignor", class)
		}
	}
	if len(balancers) > 0 {
		c.Options = append(c.Options, kgo.Balancers(balancers...))
	}
	return nil
}

// short is a class name without its package.
func short(class string) string { return class[strings.LastIndexByte(class, '.')+1:] }

func number(s string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%q: want a whole number from %d to %d", s, least, most)
	}
	return n, nil
}

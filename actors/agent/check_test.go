package agent_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

// Each of these would try again for ever once it has started.
func TestCheckNamesWhatComponentsWouldRefuse(t *testing.T) {
	const conf = `a.sources = h n
a.channels = c
a.sinks = k1 k2
a.channels.c.type = memory
a.sources.h.type = http
a.sources.h.port = 1234
a.sources.h.ssl = true
a.sources.h.keystore = /no/such/file
a.sources.h.channels = c
a.sources.n.type = seq
a.sources.n.channels = c
a.sources.n.interceptors = i1 i2
a.sources.n.interceptors.i1.type = search_replace
a.sources.n.interceptors.i1.searchPattern = abc
a.sources.n.interceptors.i1.replaceString = $3
a.sources.n.interceptors.i2.type = regex_extractor
a.sources.n.interceptors.i2.regex = (x)
a.sources.n.interceptors.i2.serializers = s
a.sources.n.interceptors.i2.serializers.s.type = org.apache.flume.interceptor.RegexExtractorInterceptorMillisSerializer
a.sources.n.interceptors.i2.serializers.s.name = ts
a.sources.n.interceptors.i2.serializers.s.pattern = bogus-qq
a.sinks.k1.type = hdfs
a.sinks.k1.channel = c
a.sinks.k1.hdfs.path = /x/%[nope]
a.sinks.k1.hdfs.timeZone = Mars/Base
a.sinks.k1.hdfs.codeC = foo
a.sinks.k2.type = file_roll
a.sinks.k2.channel = c
a.sinks.k2.sink.directory = /x
a.sinks.k2.sink.serializer = avro_event
a.sinks.k2.sink.serializer.compressionCodec = xz
`
	wantFaults(t, conf, "1 warning", "15 error", "21 error", "24 error", "25 error", "26 error", "31 error")
}

// What is about no property of the file stands at the components' names, all in one line.
func TestAComponentsFaultHidesNoOther(t *testing.T) {
	const conf = `a.sources = s1 s2 s3
a.channels = c
a.sinks = k1 k2
a.channels.c.type = file
a.sources.s1.type = http
a.sources.s1.port = 1234
a.sources.s1.ssl = true
a.sources.s1.keystore = /no/such/file
a.sources.s1.channels = c
a.sources.s2.type = kafka
a.sources.s2.topic = t
a.sources.s2.channels = c
a.sources.s3.type = kafka
a.sources.s3.kafka.bootstrap.servers = h:9092
a.sources.s3.kafka.topics = t
a.sources.s3.channels = c
a.sources.s3.kafka.consumer.auto.offset.reset = smallest
a.sources.s3.kafka.consumer.max.poll.records = many
a.sinks.k1.type = kafka
a.sinks.k1.channel = c
a.sinks.k2.type = kafka
a.sinks.k2.channel = c
`
	wantFaults(t, conf, "1 error", "1 warning", "17 error", "18 error", "3 error", "3 error")
}

func TestCheckCoversKafkaChannelsAndWarnsOfClampedSettings(t *testing.T) {
	const conf = `a.channels = c1 c2 c3
a.sinks = k1 k2 k3
a.channels.c1.type = kafka
a.channels.c1.brokerList = h:9092
a.channels.c1.kafka.producer.security.protocol = SASL_SSL
a.channels.c2.type = kafka
a.channels.c2.brokerList = h:9092
a.channels.c2.topic = no/topic
a.channels.c3.type = kafka
a.channels.c3.brokerList = h:9092
a.channels.c3.kafka.consumer.fetch.max.wait.ms = 0
a.sinks.k1.type = null
a.sinks.k1.channel = c1
a.sinks.k2.type = null
a.sinks.k2.channel = c2
a.sinks.k3.type = null
a.sinks.k3.channel = c3
`
	wantFaults(t, conf, "11 warning", "5 error", "8 error")
}

// wantFaults compares what Check says of conf with want: lines and severities, sorted.
func wantFaults(t *testing.T, conf string, want ...string) {
	t.Helper()
	topology, known, err := load.Read([]flume.File{{Name: "a.conf", Data: []byte(conf)}}, load.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range builtIn.Check(topology, known) {
		got = append(got, fmt.Sprintf("%d %s", f.Pos.Line, f.Severity))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("got %s\nwant %s", strings.Join(got, ", "), strings.Join(want, ", "))
	}
}

package node_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestACopyOfATopicHasItsRecordsAndLeavesItAlone(t *testing.T) {
	tier.Medium(t)
	const source = `
a1.sources = r
a1.sources.r.type = org.apache.flume.source.kafka.KafkaSource
a1.sources.r.kafka.bootstrap.servers = this-node:9092
a1.sources.r.kafka.topics = in
a1.sources.r.kafka.consumer.auto.offset.reset = earliest
a1.sources.r.interceptors = i
a1.sources.r.interceptors.i.type = json
a1.sources.r.interceptors.i.headers.id = id
a1.sources.r.channels = c`
	const kafkaChannel = `
a1.channels.c.type = org.apache.flume.channel.kafka.KafkaChannel
a1.channels.c.kafka.bootstrap.servers = this-node:9092
a1.channels.c.kafka.consumer.group.id = channel
a1.channels.c.parseAsFlumeEvent = false
a1.channels.c.kafka.topic = `
	const sink = `
a1.channels = c
a1.sinks = k
a1.sinks.k.type = org.apache.flume.sink.kafka.KafkaSink
a1.sinks.k.kafka.bootstrap.servers = this-node:9092
a1.sinks.k.kafka.topic = out
a1.sinks.k.channel = c
`
	describe := func(r *kgo.Record) string {
		return fmt.Sprintf("%#v %#v %#v %d", r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli())
	}
	for name, reader := range map[string]string{
		"log channel":   source + "\na1.channels.c.type = log\na1.sources.r.kafka.topics.regex = [is].*",
		"kafka channel": source + kafkaChannel + "mid",
		"topic channel": "a1.channels.c.type = topic\na1.channels.c.topic = in",
	} {
		t.Run(name, func(t *testing.T) {
			n := withKafka(t, filepath.Join(place(t), "data"))
			defer stop(t, n)
			cl := client(t, n, kgo.ConsumeTopics("out"))
			if _, err := kadm.NewClient(cl).CreateTopics(soon(t), 1, 1, nil, "in", "mid", "out"); err != nil {
				t.Fatal(err)
			}
			headers := []kgo.RecordHeader{{Key: "h", Value: []byte{0xff}}, {Key: "h"}, {Key: "key", Value: []byte{}}, {Key: "topic", Value: []byte("in")}}
			at := time.Now().Add(-time.Hour)
			records := []*kgo.Record{
				{Topic: "in", Timestamp: at, Value: []byte(`{"id":1}`), Headers: headers},
				{Topic: "in", Timestamp: at, Value: []byte(`{"id":2}`), Key: []byte{}},
				{Topic: "in", Timestamp: at, Key: []byte{0, 0xff}},
			}
			if err := cl.ProduceSync(soon(t), records...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			deploy(t, n, reader+sink)
			for _, want := range records {
				fetches := cl.PollRecords(soon(t), 1)
				if err := fetches.Err(); err != nil {
					t.Fatal(err)
				}
				if got := fetches.Records()[0]; describe(got) != describe(want) {
					t.Errorf("the copy is\n%s, want\n%s", describe(got), describe(want))
				}
			}
		})
	}
}

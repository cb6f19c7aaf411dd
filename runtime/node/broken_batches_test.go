package node_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/config"
)

func TestKafkaSourceAndChannelGetPastABrokenBatch(t *testing.T) {
	tier.Medium(t)
	const source = `
a1.sources = topic
a1.sources.topic.type = org.apache.flume.source.kafka.KafkaSource
a1.sources.topic.kafka.bootstrap.servers = this-node:9092
a1.sources.topic.kafka.topics = lines
a1.sources.topic.kafka.consumer.auto.offset.reset = earliest
a1.sources.topic.channels = c1
a1.sources.topic.batchSize = 100
a1.channels.c1.type = memory`
	const channel = `
a1.channels.c1.type = org.apache.flume.channel.kafka.KafkaChannel
a1.channels.c1.kafka.bootstrap.servers = this-node:9092
a1.channels.c1.kafka.topic = lines
a1.channels.c1.parseAsFlumeEvent = false`
	for name, reader := range map[string]string{"source": source, "channel": channel} {
		t.Run(name, func(t *testing.T) {
			dir := place(t)
			n := withKafka(t, filepath.Join(dir, "data"), func(c *config.Node) { c.Kafka.SkipValidation = true })
			defer stop(t, n)
			cl := client(t, n)
			topic, err := kadm.NewClient(cl).CreateTopic(soon(t), 1, 1, nil, "lines")
			if err != nil {
				t.Fatal(err)
			}
			var b record.Builder
			b.Add(nil, []byte("x"))
			junk := b.Batch()
			junk[22] = byte(record.Gzip)
			binary.BigEndian.PutUint32(junk[17:], crc32.Checksum(junk[21:], crc32.MakeTable(crc32.Castagnoli)))
			req := &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{
				{Topic: "lines", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: junk}}},
			}}
			for range 2 {
				if err := cl.ProduceSync(soon(t), &kgo.Record{Topic: "lines", Value: []byte("good")}).FirstErr(); err != nil {
					t.Fatal(err)
				}
				if resp, err := req.RequestWith(soon(t), cl.Broker(1)); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
					t.Fatalf("the broken batch was not stored: %v, %+v", err, resp)
				}
			}
			deploy(t, n, reader+fmt.Sprintf(`
a1.channels = c1
a1.sinks = files
a1.sinks.files.type = file_roll
a1.sinks.files.sink.directory = %s/out
a1.sinks.files.sink.rollInterval = 0
a1.sinks.files.channel = c1
`, dir))
			until(t, "the records around the broken batch delivered", func() bool { return len(output(t, dir)) == 2 })
		})
	}
}

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

func TestCommandsThatReadSkipABrokenBatchAndSaySo(t *testing.T) {
	tier.Medium(t)
	n, err := node.Start(node.Options{
		Config: config.Node{Name: "n1", Dir: t.TempDir(), Flush: "always", Kafka: config.Kafka{Listen: "127.0.0.1:0", SkipValidation: true}},
		Log:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Stop(context.Background()) })
	t.Setenv("SLUICE_BOOTSTRAP_SERVER", n.KafkaAddr())
	g := &grouped{t, n.KafkaAddr()}
	cl := g.client()
	topic, err := kadm.NewClient(cl).CreateTopic(g.soon(), 1, 1, nil, "orders")
	if err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"before", "after"} {
		if err := cl.ProduceSync(g.soon(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		var b record.Builder
		b.Add(nil, []byte("not gzip"))
		broken := b.Batch()
		broken[22] = byte(record.Gzip)
		binary.BigEndian.PutUint32(broken[17:], crc32.Checksum(broken[21:], crc32.MakeTable(crc32.Castagnoli)))
		req := &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "orders", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: broken}}},
		}}
		if resp, err := req.RequestWith(g.soon(), cl.Broker(1)); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatalf("the broken batch was not stored: %v, %+v", err, resp)
		}
	}
	for _, command := range []string{
		"topic consume orders --exit",
		"kafka-console-consumer --topic orders --from-beginning --max-messages 2 --bootstrap-server " + n.KafkaAddr(),
	} {
		out, errs := g.types(0, command)
		if strings.Join(strings.Fields(out), " ") != "before after" {
			t.Errorf("%s printed %q", command, out)
		}
		for _, offset := range []int{1, 3} {
			if want := fmt.Sprintf(`skipped a broken batch of "orders", partition 0, offsets %d to`, offset); strings.Count(errs, want) != 1 {
				t.Errorf("%s: stderr is %q, want %q once", command, errs, want)
			}
		}
	}
}

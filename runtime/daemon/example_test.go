package daemon_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// A Kafka broker inside the program, with a client talking to it.
func Example_broker() {
	dir, err := os.MkdirTemp("", "sluice-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	settings := config.Default()
	settings.Dir = dir
	settings.Kafka.Listen = "127.0.0.1:0"
	settings.Kafka.AutoCreateTopics = true
	d, err := daemon.Start(ctx, daemon.Options{Config: settings})
	if err != nil {
		log.Fatal(err)
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(d.Node().KafkaAddr()), kgo.AllowAutoTopicCreation())
	if err != nil {
		log.Fatal(err)
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "greetings", Value: []byte("hello")}).FirstErr(); err != nil {
		log.Fatal(err)
	}
	client.AddConsumeTopics("greetings")
	client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
		fmt.Printf("%s@%d: %s\n", r.Topic, r.Offset, r.Value)
	})
	client.Close()

	if err := d.Stop(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: greetings@0: hello
}

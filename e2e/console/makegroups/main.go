// Command makegroups is the part of size.js that needs a Kafka client. For each topic TOPIC it
// makes the group reads-TOPIC, with offset 0 committed in every partition.
//
//	makegroups BROKER USER PASSWORD TOPIC...
package main

import (
	"context"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/sync/errgroup"
)

func main() {
	if len(os.Args) < 5 {
		log.Fatal("usage: makegroups BROKER USER PASSWORD TOPIC...")
	}
	if err := commit(os.Args[1], scram.Auth{User: os.Args[2], Pass: os.Args[3]}, os.Args[4:]); err != nil {
		log.Fatal(err)
	}
}

func commit(broker string, auth scram.Auth, names []string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.SASL(auth.AsSha512Mechanism()))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	group, ctx := errgroup.WithContext(context.Background())
	topics, err := admin.ListTopics(ctx, names...)
	if err != nil {
		return err
	}
	group.SetLimit(16)
	for name, topic := range topics {
		offsets := kadm.Offsets{}
		for partition := range topic.Partitions {
			offsets.AddOffset(name, partition, 0, -1)
		}
		group.Go(func() error { return admin.CommitAllOffsets(ctx, "reads-"+name, offsets) })
	}
	return group.Wait()
}

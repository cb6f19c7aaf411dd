package daemon_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/sluicetest"
)

func TestAnOrderReachesTheGroup(t *testing.T) {
	cluster := sluicetest.Start(t, sluicetest.Topics(3, "orders"))
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	order := &kgo.Record{Topic: "orders", Value: []byte("a book")}
	if err := client.ProduceSync(t.Context(), order).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if got := client.PollFetches(t.Context()).Records(); len(got) != 1 {
		t.Errorf("got %d records, want 1", len(got))
	}
}

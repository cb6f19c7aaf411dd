//go:build long

package cluster

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/topic/logscan/agedtest"
)

func TestAnAgedLogIsReadToItsEnd(t *testing.T) {
	log := agedtest.New(t, agedtest.Named)
	client, err := kgo.NewClient(kgo.SeedBrokers(log.Broker(t, "aged")))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	source := Side{Cluster: &Cluster{Client: client, Admin: kadm.NewClient(client)}}
	if source.Known, _, err = source.Topics(t.Context()); err != nil {
		t.Fatal(err)
	}
	in := source.Read(partition.ID{Topic: "aged"}, int64(log.Start), int64(log.End), ReadCommitted)
	var got []string
	for r := in.Next(t.Context()); r != nil; r = in.Next(t.Context()) {
		got = append(got, string(r.Value))
	}
	if in.Err != nil || !slices.Equal(got, agedtest.Committed) {
		t.Errorf("got %q (%v), want %q", got, in.Err, agedtest.Committed)
	}
}

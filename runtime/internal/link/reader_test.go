//go:build long

package link

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/logscan/agedtest"
)

func TestAnAgedLogIsReadToItsEnd(t *testing.T) {
	log := agedtest.New(t, agedtest.Named)
	client, err := kgo.NewClient(kgo.SeedBrokers(log.Broker(t, "aged")))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	source := side{cluster: &cluster{Client: client, admin: kadm.NewClient(client)}}
	if source.known, _, err = source.topics(t.Context()); err != nil {
		t.Fatal(err)
	}
	in := source.read(partition.ID{Topic: "aged"}, int64(log.Start), int64(log.End), readCommitted)
	var got []string
	for r := in.next(t.Context()); r != nil; r = in.next(t.Context()) {
		got = append(got, string(r.Value))
	}
	if in.err != nil || !slices.Equal(got, agedtest.Committed) {
		t.Errorf("got %q (%v), want %q", got, in.err, agedtest.Committed)
	}
}

package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

// A repair lets each partition go on behind all offsets that it may have given out.
func TestAConsumerEndsWhereTheLastOffsetsHaveNoRecords(t *testing.T) {
	tier.Long(t)
	dir := filepath.Join(t.TempDir(), "data")
	t.Run("before the damage", func(t *testing.T) { groupedIn(t, dir).withOrders() })
	if err := os.Remove(filepath.Join(dir, "witness")); err != nil {
		t.Fatal(err)
	}
	if code := run([]string{"repair", dir, "--accept-loss"}, io.Discard, io.Discard); code != 0 {
		t.Fatalf("repair: exit %d", code)
	}
	g := groupedIn(t, dir)
	if ends, err := kadm.NewClient(g.client()).ListEndOffsets(g.soon(), "orders"); err != nil || ends["orders"][0].Offset <= 10 {
		t.Fatalf("the partitions end at %v (%v): this shows nothing", ends, err)
	}
	for _, how := range []string{"", " --group billing"} {
		if got := g.sees("topic consume orders --exit --format %o," + how); strings.Count(got, ",") != 20 {
			t.Errorf("consume%s printed %s, want 20 records", how, got)
		}
	}
	g.sees("bench consume --topic orders")
}

// Else the next run would begin at the new end, and pass over what came meanwhile.
func TestAGroupThatHasNothingToReadNotesWhereItBegins(t *testing.T) {
	tier.Medium(t)
	g := startGrouped(t)
	for i := range 30 {
		group := fmt.Sprint("g", i)
		g.sees("topic consume orders --exit --offset end --group " + group)
		g.sees("group describe "+group, "orders 0 10 10 0 ", "orders 1 10 10 0 ")
	}
	g.member(kgo.ConsumerGroup("held"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	g.sees("topic consume orders --exit --offset end --group held")
}

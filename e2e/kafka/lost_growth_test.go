package kafka

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// growAndProduce gives a topic its second partition, and returns the offset of a record in that.
func (s *site) growAndProduce(topic, value string) int64 {
	s.tool("kafka-topics --alter --topic " + topic + " --partitions 2")
	return harness.ProduceTo(s.t, s.client(), topic, 2, value).Offset
}

// restoredFromFile takes a backup, and restores it after lose.
func (s *site) restoredFromFile(lose func(), flags ...string) *site {
	backup := filepath.Join(s.t.TempDir(), "backup")
	harness.ExpectExit(s.t, 0, "", "backup", s.node.Data(), backup)
	lose()
	s.node.Kill()
	harness.Must(s.t, os.RemoveAll(s.node.Data()))
	harness.ExpectExit(s.t, 0, "", append([]string{"restore", backup, s.node.Data()}, flags...)...)
	s.node.Start()
	return s
}

// Each recovery happens twice, so the second must know of the first.
func TestAConsumerSkipsNothingInAPartitionThatWasLostAndAddedAgain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := t.TempDir()
	for name, tc := range map[string]struct {
		flags     []string
		recovered func(s *site, lose func()) *site
	}{
		"file": {recovered: func(s *site, lose func()) *site { return s.restoredFromFile(lose, "--offset-gap=50") }},
		"failover": {recovered: func(s *site, lose func()) *site {
			standby := newSite(s.t)
			standby.sluice(0, "was created", "link create main --standby --from "+s.addr)
			standby.sluice(0, "equal", "link verify main")
			standby.sluice(0, "", "link pause main")
			lose()
			s.node.Kill()
			standby.sluice(0, "", "link failover main --offset-gap 50")
			return standby
		}},
		"tier": {[]string{"--tier", "file://" + store, "--tier-backup"}, func(s *site, lose func()) *site {
			s.node.Stop()
			older := s.t.TempDir()
			harness.Must(s.t, os.CopyFS(older, os.DirFS(store)))
			s.node.Start()
			lose()
			s.node.Kill()
			harness.Must(s.t, os.RemoveAll(s.node.Data()))
			harness.Must(s.t, os.RemoveAll(store))
			harness.Must(s.t, os.Rename(older, store))
			s.node.Start()
			s.sluice(0, "", "restore --from-tier --offset-gap 50")
			return s
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, tc.flags...)
			s.create("orders", 1)
			var offsets []int64
			for range 2 {
				s = tc.recovered(s, func() { offsets = append(offsets, s.growAndProduce("orders", "lost")) })
			}
			offsets = append(offsets, s.growAndProduce("orders", "new"))
			if got := fmt.Sprint(offsets); got != "[0 50 100]" {
				t.Fatalf("the partition began at the offsets %s, want [0 50 100]", got)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			position := map[string]map[int32]kgo.Offset{"orders": {1: kgo.NewOffset().At(1)}}
			if got := s.client(kgo.ConsumePartitions(position)).PollFetches(ctx).Records(); len(got) != 1 || string(got[0].Value) != "new" {
				t.Errorf("a consumer at its old position got %v, want the new record", got)
			}
			s.create("younger", 1)
			if got := s.growAndProduce("younger", "x"); got != 0 {
				t.Errorf("a partition of a topic from after the recovery begins at offset %d, want 0", got)
			}
		})
	}
}

func TestAnAddedPartitionHasTheGapOfTheOthers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for flag, want := range map[string][2]int64{"--keep-offsets": {0, 0}, "--keep-offsets=false": {10_000, 101_000}} {
		s := newSite(t)
		s.create("orders", 1)
		if got := s.restoredFromFile(func() {}, flag).growAndProduce("orders", "x"); got < want[0] || got > want[1] {
			t.Errorf("with %s it begins at offset %d, want %d to %d", flag, got, want[0], want[1])
		}
	}
}

func TestARollbackFillsAPartitionThatBeginsWithAGap(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	old.create("orders", 1)
	old.restoredFromFile(func() {}, "--offset-gap=50")
	here.sluice(0, "was created", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old")
	if got := here.growAndProduce("orders", "x"); got != 50 {
		t.Errorf("after the promotion, an added partition begins at offset %d, want 50", got)
	}
	old.tool("kafka-topics --alter --topic orders --partitions 2")
	here.sluice(0, "", "link rollback old")
	harness.MustContain(t, strings.Join(old.dump("orders", 1), "\n"), `1@50 ""="x"`)
}

func TestARollbackTakesNoGapAtTheSourceForCopiedRecords(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	old.create("orders", 1)
	here.sluice(0, "was created", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old --copy-back")
	here.produce(here.client(), "orders", "kept")
	old.until("kafka-get-offsets", "orders:0:1")
	old.restoredFromFile(func() {
		here.produce(here.client(), "orders", "lost")
		old.until("kafka-get-offsets", "orders:0:2")
		old.node.Kill()
		here.produce(here.client(), "orders", "a", "b", "c", "d")
		here.node.Stop()
		old.node.Start()
	}, "--offset-gap=3")
	here.node.Start()
	here.sluice(1, "--force", "link rollback old")
	here.sluice(0, "", "link rollback old --force")
	harness.MustContain(t, strings.Join(old.dump("orders", 1), "\n"), `0@0 "kept"`, `0@5 "lost"`, `0@6 "a"`, `0@9 "d"`, "end 10")
}

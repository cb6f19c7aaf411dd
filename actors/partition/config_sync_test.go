package partition_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/persistence"
)

// eagerConfig compacts all but the last batch, unless changes of the form name=value say otherwise.
func eagerConfig(t *testing.T, changes string) partition.Config {
	t.Helper()
	settings := map[string]string{"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"}
	for change := range strings.FieldsSeq(changes) {
		name, value, _ := strings.Cut(change, "=")
		settings[name] = value
	}
	return parseConfig(t, settings)
}

func pollUntil(t *testing.T, what string, is func() bool) {
	t.Helper()
	for deadline := time.After(time.Minute); !is(); {
		select {
		case <-time.After(time.Millisecond):
		case <-deadline:
			t.Fatalf("waited a minute until %s", what)
		}
	}
}

func TestADeletionIsDroppedIfTheConfigsHaveChangedMeanwhile(t *testing.T) {
	const retain = "cleanup.policy=delete retention.bytes="
	for _, c := range []struct {
		from, to string
		atSync   int // a compaction has one before it queues, and one before it takes effect
	}{
		{"", retain + "1", 1},
		{"", retain + "1", 2},
		{"", "min.compaction.lag.ms=1", 2},
		{"", "delete.retention.ms=1", 2},
		{retain + "1", retain + "2", 1},
		{retain + "1", "", 1},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			tier.Medium(t)
			n, configs := newNode(t, t.TempDir()), make(chan partition.Config, c.atSync)
			for range c.atSync - 1 {
				configs <- eagerConfig(t, c.from)
			}
			configs <- eagerConfig(t, c.to)
			var r partition.Ref
			r = n.start(orders, func(env *partition.Env) {
				env.TendEvery = time.Millisecond
				env.SyncConfig = func(context.Context) error {
					select {
					case config := <-configs:
						r.Configure(config)
						return nil
					default:
						return errors.New("no controller")
					}
				}
			})
			for range 4 {
				mustProduce(t, r, old("a", "x"))
			}
			r.Configure(eagerConfig(t, c.from))
			pollUntil(t, "the next deletion is stalled", func() bool { return strings.Contains(fmt.Sprint(n.tree.Check()), "no controller") })
			n.reopen()
			if got := values(t, n.start(orders)); len(got) != 4 {
				t.Errorf("left are %q, want all four", got)
			}
		})
	}
}

func TestOnAFullDiskOnlyACompactionWithASmallCopyRuns(t *testing.T) {
	tier.Medium(t)
	n := newNode(t, t.TempDir(), func(o *persistence.Options) { o.MinFree = 32 << 20 })
	pool := logcleaner.NewPool(func(string) string { return "" }, nil)
	fill := func(topic string, keys int) partition.Ref {
		r := n.start(partition.ID{Topic: topic}, func(env *partition.Env) { env.TendEvery, env.Cleaners = time.Millisecond, pool })
		for i := range 8 {
			mustProduce(t, r, old(fmt.Sprint(i%keys), strings.Repeat("x", 512<<10)))
		}
		return r
	}
	large, small := fill("large", 6), fill("small", 1)
	n.store.SimulateFullDisk(true)
	large.Configure(eagerConfig(t, ""))
	partitiontest.AwaitStall(t, n.tree, "compacting: postponed: not enough disk space")
	small.Configure(eagerConfig(t, ""))
	pollUntil(t, "the small one is compacted", func() bool { return pool.Stats().Passes == 1 })
	if s := pool.Stats(); s.Failures != 1 || s.Bytes.Written > 600<<10 {
		t.Errorf("got %+v, want one failure that has written nothing", s)
	}
	n.store.SimulateFullDisk(false)
	partitiontest.AwaitStall(t, n.tree, "")
	pollUntil(t, "the large one is compacted", func() bool { return pool.Stats().Passes == 2 })
}

func TestAQueuedCompactionIsHealthyOnceTheControllerIsBack(t *testing.T) {
	tier.Medium(t)
	n := newNode(t, t.TempDir())
	pool := logcleaner.NewPool(func(name string) string { return map[string]string{"log.cleaner.threads": "1"}[name] }, nil)
	other, err := pool.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Release()
	var back atomic.Bool
	r := n.start(orders, func(env *partition.Env) {
		env.TendEvery, env.Cleaners = time.Millisecond, pool
		env.SyncConfig = func(context.Context) error {
			if back.Load() {
				return nil
			}
			return errors.New("no controller")
		}
	})
	for range 4 {
		mustProduce(t, r, old("a", "x"))
	}
	r.Configure(eagerConfig(t, ""))
	partitiontest.AwaitStall(t, n.tree, "compacting: no controller")
	back.Store(true)
	pollUntil(t, "the pass is queued", func() bool { return pool.Stats().Waiting == 1 })
	if problems := n.tree.Check(); len(problems) > 0 {
		t.Errorf("got %v, want no problem", problems)
	}
}

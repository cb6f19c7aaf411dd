package partition_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAnExpiredTombstoneStaysUntilTheChannelsHaveReadIt(t *testing.T) {
	const unknown = -1
	synctest.Test(t, func(t *testing.T) {
		var position atomic.Int64
		position.Store(unknown)
		config := parseConfig(t, map[string]string{"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "0"})
		r := newNode(t, t.TempDir()).start(partition.ID{Topic: "table"}, func(env *partition.Env) {
			env.Config, env.TendEvery = config, time.Second
			env.ReadTo = func(context.Context, partition.ID, time.Duration) (record.Offset, error) {
				if position.Load() == unknown {
					return partition.AllRead, errors.New("a coordinator is down")
				}
				return record.Offset(position.Load()), nil
			}
		})
		for _, key := range []string{"a", "b"} {
			tombstone := record.Builder{At: time.Now().Add(-time.Hour).UnixMilli()}
			tombstone.Add([]byte(key), nil)
			mustProduce(t, r, old(key, "value"))
			mustProduce(t, r, tombstone.Batch())
		}
		mustProduce(t, r, old("kept", "last"))
		for _, step := range []struct {
			position   int64
			records    []string
			cleanedEnd record.Offset
		}{
			{unknown, []string{"1 ", "3 ", "4 last"}, 0},
			{1, []string{"1 ", "3 ", "4 last"}, 0},
			{4, []string{"4 last"}, 4},
		} {
			position.Store(step.position)
			time.Sleep(10 * time.Second)
			synctest.Wait()
			cleanedEnd, err := r.CleanedEnd(t.Context())
			if got := values(t, r); !slices.Equal(got, step.records) || cleanedEnd != step.cleanedEnd || err != nil {
				t.Fatalf("with a channel at %d the log has %q, and is cleaned to %d (%v); want %q and %d", step.position, got, cleanedEnd, err, step.records, step.cleanedEnd)
			}
		}
	})
}

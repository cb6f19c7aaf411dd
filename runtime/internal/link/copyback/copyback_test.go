package copyback

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

func TestAGroupSkipsNoUnreadRecordAtTheSource(t *testing.T) {
	late := Range{From: 10, To: 15, Count: 5}
	for name, c := range map[string]struct {
		backOffset
		want     int64
		conflict bool
	}{
		"new at the source":        {backOffset{translated: 20, atSource: noOffset}, 20, false},
		"expired there":            {backOffset{translated: 20, atSource: noOffset, copied: 20}, 20, false},
		"rewound here":             {backOffset{translated: 5, atSource: 20, copied: 20}, 5, false},
		"rewound there":            {backOffset{translated: 20, atSource: 5, copied: 20}, 20, false},
		"has read on there":        {backOffset{translated: 5, atSource: 20, copied: 5}, 20, false},
		"still reads there":        {backOffset{translated: 5, atSource: 20, copied: noOffset, running: true}, 20, false},
		"one of the two":           {backOffset{translated: 5, atSource: 20, copied: noOffset}, 5, true},
		"before late writes":       {backOffset{translated: 7, atSource: 3, late: late}, 7, false},
		"has not read late writes": {backOffset{translated: 20, atSource: 3, late: late}, 10, false},
		"has read some of them":    {backOffset{translated: 20, atSource: 12, late: late}, 12, false},
		"has read them all":        {backOffset{translated: 20, atSource: 15, late: late}, 20, false},
	} {
		if got, conflict := c.decide(); got != c.want || conflict != c.conflict {
			t.Errorf("%s: got %d with conflict %v, want %d with %v", name, got, conflict, c.want, c.conflict)
		}
	}
}

func TestACopyBackSoonGoesOnWithoutABrokerThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ends, err := listEach(t.Context(), []int32{0, 1, 2}, func(ctx context.Context, broker int32) (cluster.Offsets, error) {
			if broker == 1 {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return cluster.Offsets{{Index: broker}: 7}, nil
		})
		if len(ends) != 2 || !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != cluster.SuspectAfter {
			t.Errorf("got %v and %v after %v, want two ends and a timeout after %v", ends, err, time.Since(began), cluster.SuspectAfter)
		}
	})
}

func TestOnlyCommittedBatchesAreCopiedBack(t *testing.T) {
	const abort, commit = "\x00\x00\x00\x00", "\x00\x00\x00\x01"
	answer := kmsg.FetchResponseTopicPartition{AbortedTransactions: []abortedTransaction{{ProducerID: 1}}}
	for offset, r := range []struct {
		producer int64
		key      string
	}{{1, "aborted"}, {2, "kept"}, {1, abort}, {1, "kept"}, {1, commit}, {2, commit}} {
		builder := record.Builder{Transactional: true, Producer: r.producer, Control: r.key == abort || r.key == commit}
		builder.Add([]byte(r.key), make([]byte, 6))
		b := builder.Batch()
		record.SetBaseOffset(b, record.Offset(offset))
		answer.RecordBatches = append(answer.RecordBatches, b...)
	}
	chunk := chunkOf(&answer, 0, Committed)
	var kept []record.Offset
	for _, b := range chunk.Batches {
		kept = append(kept, b.BaseOffset())
	}
	wantEqual(t, "offsets", kept, []record.Offset{1, 3})
	if chunk.Err != nil || chunk.Next != 6 || chunk.Sparse {
		t.Errorf("next %d, sparse %v, error %v; want a complete chunk up to 6", chunk.Next, chunk.Sparse, chunk.Err)
	}
}

func TestACopyBackIsAProblemOnlyWhenItFallsBehind(t *testing.T) {
	id := partition.ID{Topic: "orders"}
	for copiedPerSecond, problems := range map[int64]int{100: 0, 10: 1} {
		var known map[partition.ID]session.Lag
		var report backReport
		for second := range int64(200) {
			report = backReport{partitions: map[partition.ID]Progress{id: {Local: second * copiedPerSecond, End: 500 + second*100}}}
			known = report.checkLags(known, []partition.ID{id}, time.Unix(second, 0))
		}
		wantEqual(t, "problems", len(report.Problems), problems)
	}
}

package source_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/persistence/record"
)

// In a script, a2 emits one record of stream a at position 2. Stream s is stored up to 2, and x is refused.
func TestSmallBatchesOfAStreamAreMerged(t *testing.T) {
	for name, c := range map[string]struct{ script, want string }{
		"the first goes at once":       {"a1 a2", "a1"},
		"old enough":                   {"a1 a2 b1 a3 sleep", "a1 a2a3 b1"},
		"full":                         {"a1 a2 a3 a4 a5 a6", "a1 a2a3a4a5"},
		"a halt":                       {"a1 a2 a3 halt", "a1 a2a3"},
		"a rebalance":                  {"a1 a2 a3 suspend a4", "a1 a2a3 a4"},
		"a stored checkpoint":          {"a1 s1 s2 s3 s4 sleep", "a1 s1 s2 s3s4"},
		"a stream that restarts":       {"a1 restart s1 s2 sleep", "a1  s1s2"},
		"a position that goes back":    {"a1 a5 a2 sleep", "a1 a5 a2"},
		"nothing passes a refused one": {"a1 x1 a2 sleep a3 halt", "a1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := runMerger(t, c.script); got != c.want {
				t.Errorf("%s: %q gave %q, want %q", name, c.script, got, c.want)
			}
		})
	}
}

func runMerger(t *testing.T, script string) string {
	var batches []string
	m := batching.Merger{Size: 4, Wait: time.Second, Stored: map[string][]api.Checkpoint{"s": {{Pos: 0}, {Pos: 2}}}}
	m.Out = func(_ context.Context, batch *record.Slab, at api.Checkpoint) error {
		defer batch.Release()
		if at.Stream == "x" {
			return errors.New("refused")
		}
		var bodies []byte
		for i := range batch.Len() {
			bodies = append(bodies, batch.Body(i)...)
			if header, _ := batch.Header(i, "h"); string(header) != string(batch.Body(i)) {
				t.Errorf("record %s has the header %q", batch.Body(i), header)
			}
		}
		if !at.Anew && !strings.HasSuffix(string(bodies), fmt.Sprint(at.Stream, at.Pos)) {
			t.Errorf("batch %s has the checkpoint %v", bodies, at)
		}
		batches = append(batches, string(bodies))
		return nil
	}
	ctx, end := context.WithCancelCause(t.Context())
	m.Start(ctx)
	for step := range strings.FieldsSeq(script) {
		switch step {
		case "sleep":
			time.Sleep(m.Wait)
		case "halt":
			end(runloop.ErrHalted)
		case "restart":
			_ = m.Emit(ctx, record.NewSlab(0), api.Checkpoint{Stream: "s", Anew: true})
		case "suspend":
			m.Suspend()
		default:
			batch := record.NewSlab(0)
			batch.Append([]byte(step))
			batch.SetCommon("h", []byte(step))
			_ = m.Emit(ctx, batch, api.Checkpoint{Stream: step[:1], Pos: uint64(step[1] - '0')})
		}
		synctest.Wait()
	}
	end(errors.New("the run failed"))
	m.Close(ctx)
	return strings.Join(batches, " ")
}

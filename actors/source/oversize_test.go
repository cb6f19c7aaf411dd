package source_test

import (
	"bytes"
	"context"
	"testing"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestWhatIsTooLargeForOneWriteReachesAFileChannelInPieces(t *testing.T) {
	tier.Long(t) // writes 300 MiB
	const huge = batching.StoredBytesMax + 2<<20
	onStageRunning(t, func(ctx context.Context, _ api.Env, out api.Out) error {
		batch := record.NewSlab(huge)
		batch.Append(bytes.Repeat([]byte{'x'}, huge))
		batch.Mark(0, 70<<20)
		batch.Mark(0, 1)
		return out.Emit(ctx, batch, at(1))
	}, func(t *testing.T, s *stage) {
		c := s.fileChannel("c1", 100)
		r := s.start([]channel.Ref{c})
		defer s.end(r)
		s.Until("the checkpoint", func() bool { return s.stored("c1", "p/s") == 1 && r.Tally().Held == 0 })
		if held, l := s.Inspect(c).Held, balanced(t, r); held != 6 || l.Received != 3 || r.Counters().Truncated.Load() != 1 {
			t.Errorf("the channel holds %d events of %+v, want four parts of the first and the two others", held, l)
		}
	})
}

func TestASinkTakesOneLargeBatchAtATime(t *testing.T) {
	tier.Medium(t)
	onStageRunning(t, func(ctx context.Context, _ api.Env, out api.Out) error {
		for range 2 {
			if err := out.Emit(ctx, channeltest.Batch(string(make([]byte, 8<<20))), api.Checkpoint{}); err != nil {
				return err
			}
		}
		return nil
	}, func(t *testing.T, s *stage) {
		c := s.fileChannel("c1", 100)
		r := s.start([]channel.Ref{c})
		defer s.end(r)
		s.Until("both events", func() bool { return s.Inspect(c).Held == 2 })
		k := s.Sink("k1", c)
		defer k.Close()
		if _, bodies := k.Take(100); len(bodies) != 1 {
			t.Errorf("it took %d events of 8 MiB at once, want 1", len(bodies))
		}
	})
}

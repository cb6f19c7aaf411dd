package source_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// manyStreams have checkpoints of several mebibytes together.
const manyStreams = 1500

func longStream(i int) string { return fmt.Sprintf("%s/%d", strings.Repeat("p", 2000), i) }

func emitManyStreams(ctx context.Context, out api.Out) error {
	for i := range manyStreams {
		batch := record.NewSlab(0)
		batch.Append([]byte(sourcetest.Line(i)))
		if err := out.Emit(ctx, batch, api.Checkpoint{Stream: longStream(i), Pos: 1}); err != nil {
			return nil
		}
	}
	return untilEnd(ctx)
}

func TestAChannelIsAttachedToASourceOfVeryManyStreams(t *testing.T) {
	tier.Medium(t)
	known := make(chan int, 1)
	onStageRunning(t, func(ctx context.Context, env api.Env, _ api.Out) error {
		known <- len(env.Checkpoints)
		return untilEnd(ctx)
	}, func(t *testing.T, s *stage) {
		sets := []persistence.KV{{Key: persistence.CheckpointKey("a1", "r1", "c1", "attached"), Value: []byte{1}}}
		for i := range manyStreams {
			sets = append(sets, persistence.KV{Key: persistence.CheckpointKey("a1", "r1", "c1", "p/"+longStream(i)), Value: []byte{7}})
			if len(sets) == 100 || i == manyStreams-1 {
				if err := s.Store.Do(&persistence.Write{Sets: sets}); err != nil {
					t.Fatal(err)
				}
				sets = nil
			}
		}
		r := s.start([]channel.Ref{s.channel("c1", 10), s.channel("c2", 10)})
		defer s.end(r)
		select {
		case n := <-known:
			if last := s.stored("c2", "l/"+longStream(manyStreams-1)); n != manyStreams || last != 7 {
				t.Errorf("%d streams are known, and the new channel is at %d in the last; want %d and 7", n, last, manyStreams)
			}
		case <-time.After(time.Minute):
			t.Errorf("the source does not start: %s", s.part(r.PID().Id).Reason)
		}
	})
}

// A memory channel writes the checkpoints of what a sink commits together with the
// sink's state.
func TestASinkCommitsTheBatchesOfVeryManyStreams(t *testing.T) {
	onStageRunning(t, func(ctx context.Context, _ api.Env, out api.Out) error {
		return emitManyStreams(ctx, out)
	}, func(t *testing.T, s *stage) {
		c := s.channel("c1", manyStreams)
		r := s.start([]channel.Ref{c})
		defer s.end(r)
		s.Until("a full channel", func() bool { return s.Inspect(c).Held == manyStreams })
		k := s.Sink("k1", c)
		defer k.Close()
		for taken := 0; taken < manyStreams; {
			l, bodies := k.Take(manyStreams)
			if err := k.Commit([]persistence.KV{{Key: persistence.SinkKey("a1", "k1", "length"), Value: []byte{1}}}, l); err != nil {
				t.Fatalf("commit %d events after %d: %v", len(bodies), taken, err)
			}
			taken += len(bodies)
		}
		if got := s.stored("c1", "p/"+longStream(manyStreams-1)); got != 1 {
			t.Errorf("the last stream is stored at %d, want 1", got)
		}
	})
}

// onStageRunning is onStage with the source's Run given.
func onStageRunning(t *testing.T, run func(context.Context, api.Env, api.Out) error, fn func(t *testing.T, s *stage)) {
	onStage(t, func(t *testing.T, s *stage) {
		s.play.run = run
		fn(t, s)
	})
}

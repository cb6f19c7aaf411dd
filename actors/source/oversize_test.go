package source_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/channel/channeltest"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestExecEndsABatchByItsBytes(t *testing.T) {
	const line = 3 << 20
	out := new(sourcetest.Out)
	src := newCommand(t, "shell", "/bin/sh -c", "command", fmt.Sprintf("for i in 1 2 3 4 5; do head -c %d /dev/zero; echo; done", line), "batchTimeout", "600000")
	if err := sourcetest.Start(t, src, out).Wait(); err != nil {
		t.Fatal(err)
	}
	var sizes []int
	for _, b := range out.Batches() {
		sizes = append(sizes, len(b.Records))
	}
	if fmt.Sprint(sizes) != "[2 2 1]" {
		t.Errorf("batches of %v lines of 3 MiB, want 2, 2 and 1", sizes)
	}
}

func TestTheRestOfAnEndlessLineComesInSmallPieces(t *testing.T) {
	tl := newTail(t, "a")
	tl.write("a", "")
	tl.do(os.Truncate(tl.path("a"), source.LineMax+2<<20+5))
	tl.write("a", "\n"+strings.Repeat("x", 2<<20)+"\n")
	tl.start().out.WaitRecords(t, 5)
	for kind, out := range map[string]*sourcetest.Out{"taildir": tl.out, "exec": command(t, "command", "cat "+tl.path("a"))} {
		var sizes []int
		for _, body := range out.Bodies() {
			sizes = append(sizes, len(body))
		}
		if want := []int{source.LineMax, 1 << 20, 1 << 20, 5, 2 << 20}; !slices.Equal(sizes, want) {
			t.Errorf("%s: events of %v bytes, want %v", kind, sizes, want)
		}
	}
}

func TestWhatIsTooLargeForOneWriteReachesAFileChannelInPieces(t *testing.T) {
	tier.Long(t) // writes 300 MiB
	const huge = source.StoredBytesMax + 2<<20
	onStageRunning(t, func(ctx context.Context, _ source.Env, out source.Out) error {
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
	onStageRunning(t, func(ctx context.Context, _ source.Env, out source.Out) error {
		for range 2 {
			if err := out.Emit(ctx, channeltest.Batch(string(make([]byte, 8<<20))), source.Checkpoint{}); err != nil {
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

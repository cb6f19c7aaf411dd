package sharedlog

import (
	"errors"
	"os"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

func TestOnlySmallCommitsGetZerosAhead(t *testing.T) {
	var p prefill
	for _, phase := range []struct {
		sizes []int64
		want  int // fills for 256 commits
	}{{[]int64{2 << 10}, 4}, {[]int64{1 << 20, 2 << 10}, 0}, {[]int64{4 << 10}, 8}} {
		end, fills := segment.Position{Segment: p.end.Segment + 1}, 0
		for i := range 512 {
			end.Offset += phase.sizes[i%len(phase.sizes)]
			from, to := p.after(end)
			if from < to && from != end.Offset {
				t.Fatalf("zeros begin at %d, and the frames end at %d", from, end.Offset)
			}
			if from < to && i >= 256 {
				fills++
			}
		}
		if fills != phase.want {
			t.Errorf("commits of %v bytes: %d fills, want %d", phase.sizes, fills, phase.want)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAReplayPassesZerosButNoLostFrame(t *testing.T) {
	root := t.TempDir()
	open := func() *Log {
		var l Log
		must(t, l.Open(root, segment.Options{Bytes: 16 << 10}))
		t.Cleanup(l.Close)
		return &l
	}
	written := open()
	written.Continue(segment.Position{})
	var places []segment.Place
	for i := range 20 { // full segments are sealed, and the first is not
		written.Add(1, segment.Frame{Kind: segment.Batch, Base: record.Offset(i), Count: 1, Payload: make([]byte, 3000)})
		var err error
		places, err = written.Commit(places)
		if must(t, err); i == 1 {
			written.Roll()
		}
	}
	wantBatches := func(durable uint64, want int) {
		t.Helper()
		tail, err := open().ReadTail(segment.Position{}, durable)
		if must(t, err); len(tail.Batches[1]) != want {
			t.Errorf("%d batches are replayed, want %d", len(tail.Batches[1]), want)
		}
	}
	wantBatches(written.Durable(), 20)

	path := written.Segments.Path(places[0].Segment)
	first, err := os.ReadFile(path)
	if must(t, err); len(first) != 16<<10 {
		t.Fatalf("the first segment has %d bytes, so no zeros follow its frames", len(first))
	}
	for _, lost := range []struct {
		from int64
		left int
	}{{places[0].Offset + int64(places[0].Bytes), 1}, {0, 0}} {
		clear(first[lost.from:])
		must(t, os.WriteFile(path, first, 0o600))
		wantBatches(0, lost.left)
		if _, err := open().ReadTail(segment.Position{}, written.Durable()); !errors.Is(err, ErrDamaged) {
			t.Errorf("with acknowledged frames zeroed from %d on: %v, want ErrDamaged", lost.from, err)
		}
	}
}

package persistence_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/segment"
)

func directSize(int) int { return 70_000 }

func directOf(l *persistence.Log, n int, done func(error)) *persistence.Write {
	w := appendOf(l, n, directSize(n), 1)
	w.Direct, w.Done = true, done
	return w
}

func TestWhatComesDuringADirectWriteSharesItsSync(t *testing.T) {
	g := newGate()
	s := open(t, t.TempDir(), withFaults(g))
	defer closeStore(t, s)
	l := openLog(t, s, "a", persistence.LogOptions{})
	submit(t, s, directOf(l, 0, nil)) // the next begins with a block
	g.forget()
	release := g.block(segment.OpWrite)
	var c collect
	s.Submit(directOf(l, 1, c.done(1)))
	<-g.held
	s.Submit(directOf(l, 2, c.done(2)))
	s.Submit(directOf(l, 3, c.done(3)))
	release()
	c.wg.Wait()
	want := []string{segment.OpWrite, segment.OpWrite, segment.OpSync}
	if got := g.only(segment.OpWrite, segment.OpSync); !slices.Equal(got, want) || !slices.IsSorted(c.got) {
		t.Errorf("steps %v, want %v; acknowledged in the order %v", got, want, c.got)
	}
	expect(t, l, seeds(4), directSize)
}

// Rule 9, with padding between the frames.
func TestDirectWritesThatNoTransactionKnowsAreReplayed(t *testing.T) {
	tier.Slow(t)
	g := newGate()
	dir, crashed := t.TempDir(), t.TempDir()
	s := open(t, dir, withFaults(g))
	l := openLog(t, s, "a", persistence.LogOptions{})
	g.forget()
	release := g.block(persistence.OpCommit)
	var c collect
	for n := range 3 {
		s.Submit(directOf(l, n, c.done(n)))
		waitForStep(t, g, segment.OpSync, n+1)
	}
	<-g.held
	copyTree(t, dir, crashed)
	release()
	closeStore(t, s)

	const written = 18 << 12 // bytes of a batch with its header and padding
	for _, c := range []struct {
		name       string
		torn, left int
	}{{"whole", 0, 3}, {"torn behind padding", directSize(2) + 80, 2}, {"torn in padding", written - 100, 2}} {
		t.Run(c.name, func(t *testing.T) {
			dir := copyOf(t, crashed)
			if err := os.Truncate(segment.Path(segment.Dir(filepath.Join(dir, "segments"), 1), 1), int64(3*written-c.torn)); err != nil {
				t.Fatal(err)
			}
			s := open(t, dir)
			defer closeStore(t, s)
			expect(t, openLog(t, s, "a", persistence.LogOptions{}), seeds(c.left), directSize)
		})
	}
}

package persistence_test

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/segment"
)

func directSize(int) int { return 50_000 }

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
	g.forget()
	release := g.block(segment.OpWrite)
	var c collect
	s.Submit(directOf(l, 0, c.done(0)))
	<-g.held
	s.Submit(directOf(l, 1, c.done(1)))
	s.Submit(directOf(l, 2, c.done(2)))
	release()
	c.wg.Wait()
	want := []string{segment.OpWrite, segment.OpWrite, segment.OpSync, persistence.OpCommit}
	if got := g.only(segment.OpWrite, segment.OpSync, persistence.OpCommit); !slices.Equal(got, want) || !slices.IsSorted(c.got) {
		t.Errorf("steps %v, want %v; acknowledged in the order %v", got, want, c.got)
	}
	expect(t, l, seeds(3), directSize)
}

// Rule 9, with padding between the frames.
func TestDirectWritesThatNoTransactionKnowsAreReplayed(t *testing.T) {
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

	s = open(t, crashed)
	defer closeStore(t, s)
	expect(t, openLog(t, s, "a", persistence.LogOptions{}), seeds(3), directSize)
}

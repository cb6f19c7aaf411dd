package internal_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/internal/fifo"
)

func TestAListHoldsWhatWasAddedAndNotDropped(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var l fifo.List[int]
		var want []int
		next := 0
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				for range rapid.IntRange(1, 20).Draw(t, "more") {
					next++
					l.Add(next)
					want = append(want, next)
				}
			},
			"drop": func(t *rapid.T) {
				n := rapid.IntRange(0, len(want)).Draw(t, "n")
				l.Drop(n)
				want = want[n:]
			},
			"cut": func(t *rapid.T) {
				n := rapid.IntRange(0, len(want)).Draw(t, "n")
				l.Cut(n)
				want = want[:n]
			},
			"": func(t *rapid.T) {
				if l.Len() != len(want) || !slices.Equal(l.Items(), want) {
					t.Fatalf("got %v, want %v", l.Items(), want)
				}
			},
		})
	})
}

// With a hundred thousand in the list, as when a memory channel is full.
func BenchmarkDrop(b *testing.B) {
	var l fifo.List[[8]int]
	for range 100_000 {
		l.Add([8]int{})
	}
	b.ReportAllocs()
	for b.Loop() {
		l.Add([8]int{})
		l.Drop(1)
	}
}

package extsort

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"
)

func TestTuplesComeBackInOrderGroupByGroup(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, 99, 100, 1050} {
		s := New(t.TempDir())
		s.limit = 100
		var want, got []Tuple
		for i := range n {
			want = append(want, Tuple{rnd.Int64N(5), rnd.Int64N(9) - 4, 11: int64(rnd.Uint64())})
			if err := s.Add(want[i]); err != nil || len(s.memory) >= s.limit {
				t.Fatalf("%d tuples in memory, %v", len(s.memory), err)
			}
		}
		for group := range int64(5) {
			err := s.Take(group, func(x Tuple) error {
				if x[0] == group {
					got = append(got, x)
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		if slices.SortFunc(want, compare); !slices.Equal(got, want) {
			t.Errorf("%d tuples came back, want %d in order", len(got), n)
		}
		if files, _ := os.ReadDir(s.dir); len(files) > 0 {
			t.Errorf("a kill would leave %v", files)
		}
		s.Close()
	}
}

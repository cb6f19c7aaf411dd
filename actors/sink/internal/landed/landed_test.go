package landed

import (
	"maps"
	"math/rand/v2"
	"testing"
)

func reload(t *testing.T, s *Set, state map[string][]byte) *Set {
	t.Helper()
	maps.Copy(state, s.Changes())
	maps.DeleteFunc(state, func(_ string, value []byte) bool { return value == nil })
	s, err := Load(state)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestASetHasWhatWasAddedAndNotRemoved(t *testing.T) {
	random, state := rand.New(rand.NewPCG(1, 1)), map[string][]byte{}
	s, _ := Load(nil)
	var want [64]bool
	for step := range 2000 {
		at, add := random.Int64N(60), random.IntN(2) == 0
		end := at + random.Int64N(5)
		if add {
			s.Add("p", at, end)
		} else {
			s.Remove("p", at, end)
		}
		for ; at < end; at++ {
			want[at] = add
		}
		s = reload(t, s, state)
		for offset, has := range want {
			if s.Has("p", int64(offset)) != has {
				t.Fatalf("step %d: Has(%d) is not %t in %s", step, offset, has, state)
			}
		}
	}
	s.Add("p", 0, 64)
	s.Add("p", 64, 70)
	if got := string(s.Changes()["landed/new/p"]); got != "[0,70]" {
		t.Errorf("without gaps the state is %s", got)
	}
}

func TestASetForgetsWhatWasAddedLongestAgo(t *testing.T) {
	state := map[string][]byte{}
	s, _ := Load(nil)
	s.Add("deleted", 0, 1)
	s = reload(t, s, state)
	for i := range int64(2 * rangesMax) {
		s.Add("p", 2*i, 2*i+1)
	}
	s.Add("p", 1, 2) // an old letter is redriven
	s = reload(t, s, state)
	if len(state) != 2 || s.Has("p", 0) || !s.Has("p", 1) || !s.Has("p", 2*rangesMax) {
		t.Errorf("%d keys; has the first: %t, the last: %t, a recent one: %t", len(state), s.Has("p", 0), s.Has("p", 1), s.Has("p", 2*rangesMax))
	}
}

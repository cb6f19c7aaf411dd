package landed

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzRanges(f *testing.F) {
	f.Add(ranges{{3, 9}, {20, 21}}.encode())
	f.Fuzz(func(t *testing.T, text []byte) {
		fuzztest.LimitAllocation(t, len(text))
		list, err := decode(text)
		if err != nil || len(list) == 0 {
			return
		}
		if again, err := decode(list.encode()); err != nil || !slices.Equal(again, list) {
			t.Errorf("%v came back as %v (%v)", list, again, err)
		}
	})
}

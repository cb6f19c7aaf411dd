package catalog

import (
	"os"
	"testing"
	"time"
)

func FuzzWhatIsParsedCanBeCommittedTo(f *testing.F) {
	seed, err := os.ReadFile("testdata/foreign.json")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, text []byte) {
		d, err := parseDocument(text)
		if err != nil {
			return
		}
		next, _, err := d.next(Change{Snapshot: &Snapshot{ID: 1}, Schema: d.Schema(), Expire: []int64{9007199254740995}}, "v1", time.Now())
		if err != nil {
			return
		}
		if text, err = next.encode(); err == nil {
			_, err = parseDocument(text)
		}
		if err != nil {
			t.Errorf("%v: %s", err, text)
		}
	})
}

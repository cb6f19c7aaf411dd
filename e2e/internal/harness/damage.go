package harness

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/totals"
)

// PossibleLoss is a range of offsets that check and repair report as damaged.
type PossibleLoss struct {
	Log         string
	First, Next int
	What        string
}

// Harms are what a disk or a person does to a file.
var Harms = []struct {
	Name string
	do   func(rnd *rand.Rand, used []byte) []byte
}{
	{"a flipped bit", func(rnd *rand.Rand, used []byte) []byte {
		used[rnd.IntN(len(used))] ^= 1 << rnd.IntN(8)
		return used
	}},
	{"cut off", func(rnd *rand.Rand, used []byte) []byte { return used[:rnd.IntN(len(used))] }},
	{"zeros", func(rnd *rand.Rand, used []byte) []byte {
		at := rnd.IntN(len(used))
		clear(used[at:min(len(used), at+4096)])
		return used
	}},
	{"deleted", func(*rand.Rand, []byte) []byte { return nil }},
}

// Harm does number h of the harms to the part of the file that is in use.
func Harm(t *testing.T, rnd *rand.Rand, path string, h int) {
	t.Helper()
	all, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	used := TrimZeros(all)
	if len(used) == 0 {
		used = all
	}
	if len(used) == 0 || Harms[h].Name == "deleted" {
		err = os.Remove(path)
	} else if out := Harms[h].do(rnd, used); len(out) < len(used) {
		err = os.WriteFile(path, out, 0o600)
	} else {
		err = os.WriteFile(path, all, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	totals.Add(totals.Corruptions, 1)
}

package kindtest

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

// WriteEndlessLine makes a file of one line beyond the limit, and one long line within it.
func WriteEndlessLine(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte("\n"+strings.Repeat("x", 2<<20)+"\n"), batching.LineMax+2<<20+5)
	if err == nil { // NULs at the very start would be skipped
		_, err = f.WriteAt([]byte("x"), 0)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// WantsPiecesOfAnEndlessLine checks how a source has split that file.
func WantsPiecesOfAnEndlessLine(t *testing.T, out *sourcetest.Out) {
	t.Helper()
	var sizes []int
	for _, body := range out.Bodies() {
		sizes = append(sizes, len(body))
	}
	if want := []int{batching.LineMax, 1 << 20, 1 << 20, 5, 2 << 20}; !slices.Equal(sizes, want) {
		t.Errorf("events of %v bytes, want %v", sizes, want)
	}
}

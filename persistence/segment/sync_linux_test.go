package segment

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

func TestASyncThatFailsSaysWhy(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	if err := Fdatasync(w); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("the sync of a pipe: %v, want EINVAL", err)
	}
}

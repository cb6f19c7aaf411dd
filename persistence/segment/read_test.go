package segment_test

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/sluicehq/sluice/persistence/segment"
)

func TestAReadOfManyBatchesEndsBeforeTheDamagedOne(t *testing.T) {
	const damaged = 17
	for _, size := range []int{300, 5000} { // read as one piece, and scattered by the kernel
		l, _ := newLog(t, 1<<20)
		frames := make([]segment.Frame, 30)
		for i := range frames {
			frames[i] = frame(i, size)
		}
		if err := l.Append(frames); err != nil {
			t.Fatal(err)
		}
		var places []segment.Place
		var want []byte
		for _, f := range frames {
			places, want = append(places, f.At), append(want, f.Payload...)
		}
		if got, _, err := l.ReadAll(places, nil); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("batches of %d bytes: read %d bytes, %v; want the %d that were written", size, len(got), err, len(want))
		}
		file, err := os.ReadFile(l.Path(1))
		if err != nil {
			t.Fatal(err)
		}
		file[places[damaged].Offset+10] ^= 1
		if err := os.WriteFile(l.Path(1), file, 0o600); err != nil {
			t.Fatal(err)
		}
		got, bad, err := l.ReadAll(places, nil)
		if !errors.Is(err, segment.ErrFrame) || bad != damaged || !bytes.Equal(got, want[:damaged*size]) {
			t.Errorf("batches of %d bytes: read %d bytes, then batch %d: %v; want damage in batch %d", size, len(got), bad, err, damaged)
		}
	}
}

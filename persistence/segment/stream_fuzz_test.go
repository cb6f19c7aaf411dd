package segment

import (
	"bytes"
	"encoding/binary"
	"os"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
)

// withChecksums corrects the checksums of the frames with which b begins.
func withChecksums(b []byte) []byte {
	b = bytes.Clone(b)
	for rest := b; ; {
		z, err := measure(rest)
		if err != nil || z.total > len(rest) {
			return b
		}
		head := z.total - z.payload
		binary.BigEndian.PutUint32(rest[16:], checksum.Of(rest[head:z.total]))
		binary.BigEndian.PutUint32(rest[8:], checksum.Of(rest[12:head]))
		rest = rest[z.total:]
	}
}

func FuzzEachByteOfAStreamIsInAFrameOrAGap(f *testing.F) {
	files := NewFiles(2)
	defer files.Close()
	l, err := Open(files, f.TempDir(), 7, Options{Bytes: 4000, State: func() ([]byte, uint64) { return []byte("state"), 1 }})
	if err == nil {
		err = l.Append([]Frame{{Kind: Batch, Count: 1, Entry: 3, Payload: []byte("payload"), Shares: []Share{{GID: 7}}}})
	}
	if err != nil {
		f.Fatal(err)
	}
	whole, err := os.ReadFile(l.Path(1))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Add(slices.Concat(whole[:50], whole))
	f.Fuzz(func(t *testing.T, data []byte) {
		s, end := stream{r: iotest.HalfReader(bytes.NewReader(withChecksums(data)))}, int64(0)
		frame := func(f *Frame) error {
			end = f.End.Offset
			return nil
		}
		gap := func(at int64, b []byte) {
			if at != end {
				t.Fatalf("a gap begins at byte %d, want %d", at, end)
			}
			end += int64(len(b))
		}
		if err := s.walk(1, frame, gap); err != nil || end != int64(len(data)) {
			t.Errorf("walked %d of %d bytes: %v", end, len(data), err)
		}
		if cap(s.buf) > 2*(frameMax+streamBytes) {
			t.Errorf("the buffer has %d bytes, and a frame at most %d", cap(s.buf), frameMax)
		}
	})
}

//go:build long

package tierstore

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
)

type unlimitedSpace struct{}

func (unlimitedSpace) Fits(int64) error { return nil }
func (unlimitedSpace) Take(int64) error { return nil }
func (unlimitedSpace) Release()         {}

func TestSpilledBatchesAreEncryptedVerifiedAndFoundByOffset(t *testing.T) {
	for _, size := range []int{60, 20_000, 150_000} {
		f := newFixture(t, 12, size)
		s := spiller{SpillOptions: SpillOptions{Dir: t.TempDir(), Space: unlimitedSpace{}, Cipher: encryption.CipherOf(make([]byte, 32))}}
		onDisk, err := s.write(batches(slices.Concat(f.log...)))
		f.must(err)
		for from := range f.log {
			var got []byte
			f.must(lease{onDisk: onDisk, end: record.Offset(len(f.log))}.each(record.Offset(from), func(b record.Batch) bool {
				got = append(got, b...)
				return true
			}))
			if !bytes.Equal(got, slices.Concat(f.log[from:]...)) {
				t.Fatalf("batches of %d bytes: those from offset %d differ", size, from)
			}
		}
		stored, err := io.ReadAll(s.file)
		f.must(err)
		if names, _ := os.ReadDir(s.Dir); len(names) > 0 || bytes.Contains(stored, []byte("secret")) {
			t.Errorf("the file has a name (%v), or plain text", names)
		}
		_, err = s.file.WriteAt([]byte{^stored[100]}, 100)
		f.must(err)
		if err := onDisk.each(0, func(record.Batch) bool { return false }); !errors.Is(err, ErrDamaged) {
			t.Errorf("read of a damaged slot: %v", err)
		}
		s.reclaim(true)
	}
}

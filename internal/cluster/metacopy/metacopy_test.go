package metacopy

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestACopyIsReadWholeOrNotAtAll(t *testing.T) {
	saved := Copy{Epoch: 7, Batches: []record.Batch{record.Blank(0, 1, 0), record.Blank(1, 2, 0)}}
	for _, cipher := range []Cipher{nil, encryption.CipherOf(make([]byte, 32))} {
		dir := t.TempDir()
		if none, err := Read(dir, cipher); err != nil || none.Batches != nil {
			t.Fatalf("an empty directory has %v, %v", none, err)
		}
		if err := Write(dir, cipher, saved); err != nil {
			t.Fatal(err)
		}
		if read, err := Read(dir, cipher); err != nil || !reflect.DeepEqual(read, saved) {
			t.Fatalf("read %v, %v; want %v", read, err, saved)
		}
		file, _ := os.ReadFile(filepath.Join(dir, Name))
		if plain := bytes.Contains(file, saved.Batches[0]); plain != (cipher == nil) {
			t.Errorf("with the cipher %v, the file has plaintext: %t", cipher, plain)
		}
		for at := range file {
			flipped := bytes.Clone(file)
			flipped[at] ^= 1
			for _, damaged := range [][]byte{flipped, file[:at]} {
				if _, err := decode(damaged, cipher); err == nil {
					t.Fatalf("damage at byte %d goes unnoticed", at)
				}
			}
		}
	}
}

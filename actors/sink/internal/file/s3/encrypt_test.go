package s3_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/sluicehq/sluice/persistence/encryption"
)

func newCipher(t *testing.T) *encryption.Cipher {
	keys := encryption.NewKeyring("test keys")
	err := keys.Generate()
	c, cipherErr := encryption.NewCipher(keys)
	if err := errors.Join(err, cipherErr); err != nil {
		t.Fatal(err)
	}
	return c
}

// suiteCipher is nil unless SLUICE_ENCRYPT is 1.
func suiteCipher(t *testing.T) *encryption.Cipher {
	if os.Getenv("SLUICE_ENCRYPT") != "1" {
		return nil
	}
	return newCipher(t)
}

// stagedFiles returns the plaintext of the files in dir.
func stagedFiles(t *testing.T, c *encryption.Cipher, dir string) fs.FS {
	files := fstest.MapFS{}
	for _, name := range names(t, dir) {
		f, err := c.OpenFile(filepath.Join(dir, name), os.O_RDONLY)
		if errors.Is(err, fs.ErrNotExist) {
			continue // uploaded meanwhile
		}
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<40))
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		files[name] = &fstest.MapFile{Data: content}
	}
	return files
}

func TestEncryptedStagingShowsNoEventAndUploadsPlaintextAfterACrash(t *testing.T) {
	onBothStores(t, func(t *testing.T, b bucket) {
		for _, c := range []*encryption.Cipher{nil, newCipher(t)} {
			r := newRig(t, b)
			r.cipher, r.properties["hdfs.rollCount"] = c, "0"
			r.start().write("first-event")
			r.write("second-event")
			stored, err := os.ReadFile(filepath.Join(r.staging, names(t, r.staging)[0]))
			if found := bytes.Contains(stored, []byte("-event")); err != nil || found != (c == nil) {
				t.Errorf("encrypted %t: an event is readable in the staging file: %t, %v", c != nil, found, err)
			}
			r.abandon()
			r.start().close()
			r.expect("first-event", "second-event")
		}
	})
}

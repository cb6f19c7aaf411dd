package tails

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/encryption"
)

func TestOnlyTheOldestTailsOfEarlierProcessesAreRemoved(t *testing.T) {
	dir, start := t.TempDir(), time.Now()
	for name, age := range map[string]int{"own": -1, "a": 1, "b": 2, "c": 3} {
		name, at := filepath.Join(dir, name), start.Add(-time.Duration(age)*time.Hour)
		if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Truncate(name, tailBytesMax/2), os.Chtimes(name, at, at)); err != nil {
			t.Fatal(err)
		}
	}
	prune(dir, start)
	if got, _ := fs.Glob(os.DirFS(dir), "*"); !slices.Equal(got, []string{"a", "b", "own"}) {
		t.Errorf("kept %q, want all but c", got)
	}
}

func TestAnEncryptedNodeSavesATailAsEncryptedLines(t *testing.T) {
	keys := encryption.NewKeyring("test keys")
	err := keys.Generate()
	cipher, cipherErr := encryption.NewCipher(keys)
	name, tail := filepath.Join(t.TempDir(), "tail"), strings.Repeat("an event\n", tailChunkBytes/8)
	err = errors.Join(err, cipherErr, Save(name, cipher, strings.NewReader(tail), int64(len(tail))))
	stored, _ := os.ReadFile(name)
	var got []byte
	for line := range bytes.Lines(stored) {
		plain, openErr := cipher.OpenLine(line)
		got, err = append(got, plain...), errors.Join(err, openErr)
	}
	if readable := bytes.Contains(stored, []byte("an event")); err != nil || string(got) != tail || readable {
		t.Errorf("decrypted %d of %d bytes, error %v, readable without a key: %t", len(got), len(tail), err, readable)
	}
}

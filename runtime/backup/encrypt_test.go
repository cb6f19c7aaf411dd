package backup_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/backup"
)

func newKeys(t *testing.T) *encryption.Keyring {
	keys := encryption.NewKeyring("test keys")
	must(t, keys.Generate())
	return keys
}

func backupWithKeys(t *testing.T, dir string, keys *encryption.Keyring) []byte {
	t.Helper()
	o := quiet
	o.Keys = keys
	from, err := backup.OpenStopped(dir, backup.Header{}, o)
	must(t, err)
	var b bytes.Buffer
	_, err = backup.Copy(t.Context(), &b, from, nil)
	must(t, errors.Join(err, from.Close()))
	return b.Bytes()
}

func restoreWith(t *testing.T, file []byte, o backup.RestoreOptions) (string, error) {
	dir := filepath.Join(t.TempDir(), "data")
	o.Log, o.KeepOffsets = quiet.Log, true
	_, err := backup.Restore(t.Context(), bytes.NewReader(file), dir, o)
	if _, statErr := os.Stat(dir); err != nil && statErr == nil {
		t.Errorf("a refused restore (%v) has left its directory", err)
	}
	return dir, err
}

// filesWith returns the files below dir that hold text.
func filesWith(t *testing.T, dir, text string) (names []string) {
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if content, _ := os.ReadFile(filepath.Join(dir, name)); bytes.Contains(content, []byte(text)) {
			names = append(names, name)
		}
		return err
	}))
	return names
}

// splitRecords returns the first line of a backup and its records, without their checksums.
func splitRecords(file []byte) (start []byte, records [][]byte) {
	start, file = file[:16], file[16:]
	for len(file) > 0 {
		n := 5 + binary.BigEndian.Uint32(file[1:])
		records, file = append(records, bytes.Clone(file[:n])), file[n+4:]
	}
	return start, records
}

func joinRecords(start []byte, records [][]byte) []byte {
	file, crc := bytes.Clone(start), uint32(0)
	for _, r := range records {
		crc = crc32.Update(crc, crc32.MakeTable(crc32.Castagnoli), r)
		file = binary.BigEndian.AppendUint32(append(file, r...), crc)
	}
	return file
}

func TestEncryptedBackups(t *testing.T) {
	tier.Medium(t)
	plain := stoppedNode(t)
	s, err := persistence.Open(plain, quiet)
	must(t, err)
	must(t, s.Do(&persistence.Write{Sets: []persistence.KV{{Key: fileKey, Value: []byte(`{"store":"s3a://lake","len":4,"id":"KNOWN"}`)}}}))
	must(t, s.Close())
	beside := map[string]string{
		"staging/a1/k1/KNOWN": "event staged", "dead-letters/a1/k1.jsonl": "\"event 1\"\n\"event 2\"\n\"event torn", "deployed/shop.json": `"event secret"`,
	}
	for name, text := range beside {
		writeFile(t, plain, name, text)
	}
	keys, plainBackup := newKeys(t), backupOf(t, plain)
	encrypted, err := restoreWith(t, plainBackup, backup.RestoreOptions{Keys: keys, Encrypt: true})
	must(t, err)
	file := backupWithKeys(t, encrypted, keys)

	t.Run("show no plaintext and decrypt to the original", func(t *testing.T) {
		if got := filesWith(t, encrypted, "event "); len(got) > 0 || bytes.Contains(file, []byte("event ")) || bytes.Contains(file, []byte("lake")) {
			t.Errorf("plaintext in the backup, or in %q", got)
		}
		dir, err := restoreWith(t, file, backup.RestoreOptions{Keys: keys, Decrypt: true})
		must(t, err)
		for name, want := range beside {
			if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != want {
				t.Errorf("%s holds %q (%v), want %q", name, got, err, want)
			}
		}
		if got := filesWith(t, dir, string(payload[8:])); len(got) != 1 {
			t.Errorf("the decrypted batch is in %q", got)
		}
	})

	t.Run("need the right key", func(t *testing.T) {
		for want, try := range map[string]func() (string, error){
			"no key file is given": func() (string, error) { return restoreWith(t, file, backup.RestoreOptions{}) },
			"does not have":        func() (string, error) { return restoreWith(t, file, backup.RestoreOptions{Keys: newKeys(t)}) },
			"is not encrypted":     func() (string, error) { return restoreWith(t, plainBackup, backup.RestoreOptions{Keys: keys}) },
			"--encrypt needs":      func() (string, error) { return restoreWith(t, plainBackup, backup.RestoreOptions{Encrypt: true}) },
		} {
			if _, err := try(); !errors.Is(err, encryption.ErrKey) || errors.Is(err, backup.ErrDamaged) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want a key error that says %q", err, want)
			}
		}
		if id, err := backup.KeyID(bytes.NewReader(file)); id != keys.Active() {
			t.Errorf("the backup names key %q, %v; want %s", id, err, keys.Active())
		}
	})

	t.Run("cannot be changed, even with correct checksums", func(t *testing.T) {
		start, _ := splitRecords(file)
		_, other := splitRecords(backupWithKeys(t, encrypted, keys))
		for name, change := range map[string]func(r [][]byte) [][]byte{
			"nothing": func(r [][]byte) [][]byte { return r },
			"header": func(r [][]byte) [][]byte {
				r[0] = bytes.Replace(r[0], []byte(`"logs":1`), []byte(`"logs":2`), 1)
				return r
			},
			"data":      func(r [][]byte) [][]byte { r[2][40] ^= 1; return r },
			"omitted":   func(r [][]byte) [][]byte { return slices.Delete(r, 1, 3) },
			"reordered": func(r [][]byte) [][]byte { r[2], r[4] = r[4], r[2]; return r },
			"truncated": func(r [][]byte) [][]byte { return append(r[:3], r[len(r)-1]) },
			"spliced":   func(r [][]byte) [][]byte { r[2] = other[2]; return r },
		} {
			_, records := splitRecords(file)
			changed := joinRecords(start, change(records))
			verify := func(keys *encryption.Keyring) (backup.Summary, error) {
				return backup.VerifyWithKeys(t.Context(), bytes.NewReader(changed), keys, nil)
			}
			if s, err := verify(nil); err != nil || s.Authenticated {
				t.Errorf("%s: without a key got %+v, %v", name, s, err)
			}
			if s, err := verify(keys); s.Authenticated != (name == "nothing") || errors.Is(err, backup.ErrDamaged) == s.Authenticated {
				t.Errorf("%s: authenticated %t, %v", name, s.Authenticated, err)
			}
		}
	})
}

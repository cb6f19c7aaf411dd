package encryption

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newTestCipher(t testing.TB) (*Cipher, *Keyring) {
	r := NewKeyring("test")
	check(t, r.Generate())
	c, err := NewCipher(r)
	check(t, err)
	return c, r
}

func TestEveryBitOfAMessageAndItsContextIsAuthenticated(t *testing.T) {
	c, _ := newTestCipher(t)
	sealed := c.Seal(nil, []byte("payload"), []byte("here"))
	if got, err := c.Open(nil, sealed, []byte("here")); string(got) != "payload" || len(sealed) != len(got)+Overhead {
		t.Fatalf("%d sealed bytes open as %q, %v", len(sealed), got, err)
	}
	for bit := range 8 * len(sealed) {
		changed := bytes.Clone(sealed)
		changed[bit/8] ^= 1 << (bit % 8)
		if _, err := c.Open(nil, changed, []byte("here")); !errors.Is(err, ErrAuthentication) {
			t.Fatalf("bit %d flipped: got %v", bit, err)
		}
	}
	if _, err := c.Open(nil, sealed, []byte("there")); !errors.Is(err, ErrAuthentication) {
		t.Errorf("in another context: got %v", err)
	}
}

// A restart, or a copy of the directory, has the same data keys and no other state.
func TestTheSameDataKeysNeverRepeatAKeystream(t *testing.T) {
	first, r := newTestCipher(t)
	subkeys, keystreams := map[subkeyID]bool{}, map[string]bool{}
	for range 3 {
		c, err := first.Wrapped().Unwrap(r)
		check(t, err)
		for i := range 4 {
			if i == 2 {
				c.sealing.Load().uses.Store(messagesPerSubkey)
			}
			sealed := c.Seal(nil, make([]byte, 16), nil)
			subkeys[subkeyID(sealed)], keystreams[string(sealed[Overhead-16:][:16])] = true, true
			_, err := first.Open(nil, sealed, nil)
			check(t, err)
		}
	}
	if len(subkeys) != 6 || len(keystreams) != 12 {
		t.Errorf("%d subkeys and %d keystreams, want 6 and 12", len(subkeys), len(keystreams))
	}
}

func TestAnOldKeyAndOldDataKeysDoNotOpenWhatIsSealedAfterARotation(t *testing.T) {
	c, r := newTestCipher(t)
	stolen, before := c.Frozen(), c.Seal(nil, []byte("before"), nil)
	check(t, r.Generate())
	failure := errors.New("disk full")
	if _, err := c.Rotate(r, func(Wrapped) error { return failure }); !errors.Is(err, failure) || c.Wrapped() != stolen.Wrapped() {
		t.Fatalf("a rotation that is not saved returns %v, and leaves key %s", err, c.Wrapped().KeyID)
	}
	var saved string
	for _, want := range []bool{true, false} {
		if rotated, err := c.Rotate(r, func(w Wrapped) error { saved = w.String(); return nil }); rotated != want || err != nil {
			t.Fatalf("rotated %t, %v; want %t", rotated, err, want)
		}
	}
	after := c.Seal(nil, []byte("after"), nil)
	if _, err := stolen.Open(nil, after, nil); err == nil {
		t.Error("the old data keys open a new message")
	}
	check(t, r.Remove(stolen.Wrapped().KeyID))
	w, err := ParseWrapped(saved)
	check(t, err)
	restarted, err := w.Unwrap(r)
	check(t, err)
	for _, sealed := range [][]byte{before, after} {
		_, err := restarted.Open(nil, sealed, nil)
		check(t, err)
	}
}

func TestBadKeyFilesAreRefusedWithoutQuotingThem(t *testing.T) {
	secret := base64.StdEncoding.EncodeToString([]byte("0123456789abcdef"))
	for text, want := range map[string]string{
		"":                                      `want a line "active ID"`,
		secret:                                  "keys:1: want lines",
		"active " + secret:                      `want a line "active ID"`,
		"active a\nkey a !" + secret:            "keys:2: the key is not base64",
		"active a\nkey a " + secret[:20]:        "keys:2: the key has 15 bytes",
		"active a\nactive b":                    "keys:2: want lines",
		"key a " + secret + "\nkey a AAAA":      "keys:2: the key has 3 bytes",
		strings.Repeat("key a "+secret+"\n", 2): "keys:2: two keys have the same id",
		"key \x1b[2J " + secret:                 "keys:1: a key id must be",
		strings.Repeat("#", maxKeyFileBytes+1):  "not a key file",
	} {
		path := filepath.Join(t.TempDir(), "keys")
		check(t, os.WriteFile(path, []byte(text), 0o600))
		if _, err := ReadKeyFile(path); !errors.Is(err, ErrKey) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret[:20]) {
			t.Errorf("%.60q: got %v, want %q", text, err, want)
		}
	}
}

func TestAKeyFileIsPrivateNeverOverwrittenAndLosesNoConcurrentRotation(t *testing.T) {
	path, link := filepath.Join(t.TempDir(), "keys"), filepath.Join(t.TempDir(), "link")
	c, r := newTestCipher(t)
	check(t, errors.Join(CreateKeyFile(path, r), os.Symlink(path, link)))
	if err := CreateKeyFile(path, r); !errors.Is(err, ErrKey) {
		t.Errorf("created twice: %v", err)
	}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			if err := EditKeyFile(link, (*Keyring).Generate); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	read, err := ReadKeyFile(path)
	check(t, err)
	if ids := read.IDs(); len(ids) != 5 || read.Active() != ids[4] || read.Remove(ids[4]) == nil {
		t.Errorf("the keys are %q, and %s is active", ids, read.Active())
	}
	_, err = c.Wrapped().Unwrap(read)
	check(t, err)
	if got := fmt.Sprintf("%v %#v %x", read, read, c); got != path+" "+path+" "+r.Active() {
		t.Errorf("printed as %s", got)
	}
	check(t, syscall.Mkfifo(path+".fifo", 0o600))
	if _, err := ReadKeyFile(path + ".fifo"); !errors.Is(err, ErrKey) || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("a FIFO: got %v", err)
	}
	for _, mode := range []os.FileMode{0o644, 0o660} {
		check(t, os.Chmod(path, mode))
		if _, err := ReadKeyFile(path); !errors.Is(err, ErrKey) || !strings.Contains(err.Error(), "chmod 600") {
			t.Errorf("mode %o: got %v", mode, err)
		}
	}
}

func TestAKeyFileMayBeReadableByTheNodesGroup(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	check(t, os.WriteFile(path, []byte("key a AAAAAAAAAAAAAAAAAAAAAA==\nactive a\n"), 0o600))
	check(t, errors.Join(os.Chown(path, -1, os.Getegid()), os.Chmod(path, 0o440)))
	check(t, EditKeyFile(path, func(*Keyring) error { return nil }))
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o440 {
		t.Errorf("after a rotation the group cannot read the file: %v, %v", info, err)
	}
	if os.Chown(path, -1, 54321) == nil { // only root can
		if _, err := ReadKeyFile(path); !errors.Is(err, ErrKey) {
			t.Errorf("readable by another group: got %v", err)
		}
	}
}

func TestATornLineCostsOnlyItself(t *testing.T) {
	c, _ := newTestCipher(t)
	torn := c.SealLine([]byte("two\n"))
	file := string(c.SealLine([]byte("one\n"))) + string(torn[:len(torn)-9]) + "\n" + string(c.SealLine([]byte("three")))
	got, err := io.ReadAll(MapLines(strings.NewReader(file), func(line []byte) []byte {
		plain, _ := c.OpenLine(line)
		return plain
	}))
	if string(got) != "one\nthree" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func FuzzKeyFilesAndWrappedKeys(f *testing.F) {
	c, r := newTestCipher(f)
	f.Add(string(r.marshal()))
	f.Add(c.Wrapped().String())
	f.Add(string(c.SealLine([]byte("line"))))
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := parseKeyFile("f", text); err == nil {
			if again, err := parseKeyFile("f", string(r.marshal())); err != nil || !bytes.Equal(again.marshal(), r.marshal()) {
				t.Errorf("a key file does not survive being written: %v", err)
			}
		}
		if w, err := ParseWrapped(text); err == nil {
			_, _ = w.Unwrap(r)
		}
		_, _ = c.OpenLine([]byte(text))
	})
}

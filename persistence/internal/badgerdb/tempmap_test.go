package badgerdb

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestAnEncryptedTempMapHasNoPlainTextAndLeavesNothing(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, secret := filepath.Join(t.TempDir(), "index"), []byte("a value that must not show")
	s, err := NewTempMap(dir, true)
	must(err)
	must(s.Put(func(yield func(key, value []byte) bool) {
		_ = yield([]byte("a1"), secret) && yield([]byte("b1"), secret)
	}))
	must(s.DropPrefix([]byte("a")))

	visits := 0
	count := func(value []byte) error {
		if bytes.Equal(value, secret) {
			visits++
		}
		return nil
	}
	r := s.Read()
	must(r.Get([]byte("a1"), count))
	must(r.Get([]byte("b1"), count))
	r.Close()
	if visits != 1 {
		t.Errorf("%d visits, want only b1", visits)
	}
	files, _ := filepath.Glob(dir + "/*")
	for _, file := range files {
		if content, _ := os.ReadFile(file); bytes.Contains(content, secret) {
			t.Errorf("%s has the value", file)
		}
	}
	must(s.Close())
	if _, err := os.Stat(dir); err == nil {
		t.Error("the directory stays")
	}
}

package fileio

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAnotherSourceIsToldFromAnEditWithoutExtendedAttributes(t *testing.T) {
	setAttribute = func(string, string, []byte, int) error { return unix.ENOTSUP }
	defer func() { setAttribute = unix.Setxattr }()
	path := filepath.Join(t.TempDir(), "positions.json")
	mine, other := OpenOwnWrites(t.TempDir(), "hashes"), OpenOwnWrites(t.TempDir(), "hashes")
	mine.Shared, other.Shared = true, true
	for writer, write := range map[string]func(string, []byte) error{
		"itself":         mine.Write,
		"another source": other.Write,
		"an operator":    func(path string, text []byte) error { return os.WriteFile(path, text, 0o600) },
	} {
		if err := write(path, []byte(writer)); err != nil {
			t.Fatal(err)
		}
		if _, byOther, err := mine.Read(path); err != nil || byOther != (writer == "another source") {
			t.Errorf("written by %s: by another source is %t, error %v", writer, byOther, err)
		}
	}
}

package datadir

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAForkedChildKeepsNoDirectoryLocked(t *testing.T) {
	path := t.TempDir()
	for range 2 {
		lock, err := Lock(path)
		if err != nil {
			t.Fatal(err)
		}
		inherited, err := unix.Dup(int(lock.Fd()))
		if err = errors.Join(err, (&Dir{Lock: lock}).Unlock()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Close(inherited) })
	}
}

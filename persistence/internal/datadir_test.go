package internal_test

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
)

func TestAForkedChildKeepsNoDirectoryLocked(t *testing.T) {
	path := t.TempDir()
	for range 2 {
		lock, err := datadir.Lock(path)
		if err != nil {
			t.Fatal(err)
		}
		inherited, err := unix.Dup(int(lock.Fd()))
		if err = errors.Join(err, (&datadir.Dir{Lock: lock}).Unlock()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Close(inherited) })
	}
}

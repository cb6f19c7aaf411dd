package agentstore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/runtime/storeplace"
)

const (
	choiceWaitMax = time.Minute
	lockInterval  = 10 * time.Millisecond
)

// tryLock locks a file or directory. One that is missing or has no locks is not busy: the
// store's own lock still keeps a second process out.
func tryLock(path string) (unlock func(), busy bool) {
	f, err := os.OpenFile(path, os.O_RDWR, 0) // NFS locks only files that are open for writing
	if err != nil {
		f, err = os.Open(path)
	}
	if err != nil {
		return func() {}, false
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	return func() { _ = f.Close() }, errors.Is(err, unix.EWOULDBLOCK)
}

// inUse reports whether a process has reserved or opened the store. The reservation is tested
// first, since a test of the store's lock could fail an agent that is just taking it.
func inUse(store string) bool {
	for _, path := range []string{store, filepath.Join(store, "lock")} {
		unlock, busy := tryLock(path)
		unlock()
		if busy {
			return true
		}
	}
	return false
}

// lockChoice lets agents that start at the same time choose their stores in turn.
func lockChoice(ctx context.Context, shared storeplace.Shared) (unlock func(), err error) {
	dir := shared.Home()
	if _, err := os.Stat(dir); err != nil && shared.Usable() {
		dir = filepath.Dir(shared.First().Dir)
	}
	deadline := time.After(choiceWaitMax)
	for {
		unlock, busy := tryLock(dir)
		if !busy {
			return unlock, nil
		}
		unlock()
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-deadline:
			return nil, fmt.Errorf("choose a store: another process has kept %s locked for %s; try again, or pass --data", dir, choiceWaitMax)
		case <-time.After(lockInterval):
		}
	}
}

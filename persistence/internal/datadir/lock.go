package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// ErrInUse answers who opens a store that another process has open.
var ErrInUse = errors.New("the store is in use")

// Lock takes the directory for this process alone. The file says by whom.
func Lock(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, unix.EROFS) {
		return nil, fmt.Errorf("%w; make it writable, or copy the directory to another volume (docs/operate/disks.md#move-to-a-larger-volume)", err)
	}
	if err != nil {
		return nil, err
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	for until := time.Now().Add(orphanMax); errors.Is(err, unix.EWOULDBLOCK) && ownerIsGone(f.Name()) && time.Now().Before(until); {
		time.Sleep(10 * time.Millisecond)
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if err == nil {
		err = f.Truncate(0)
	}
	if err == nil {
		_, err = fmt.Fprintf(f, "%d %s\n", os.Getpid(), filepath.Base(os.Args[0]))
		if err == nil {
			return f, nil
		}
	}
	defer f.Close()
	if errors.Is(err, unix.EWOULDBLOCK) {
		pid, name := owner(f.Name())
		if pid == "" {
			return nil, fmt.Errorf("%w: another process is just opening it", ErrInUse)
		}
		return nil, fmt.Errorf("%w: %s (pid %s) has it open", ErrInUse, name, pid)
	}
	return nil, fmt.Errorf("lock: %w", err)
}

// Unlock releases the directory. A close alone would not while a forked child has yet to exec.
func (dd *Dir) Unlock() error {
	return errors.Join(unix.Flock(int(dd.Lock.Fd()), unix.LOCK_UN), dd.Lock.Close())
}

// orphanMax is how long Lock waits for the child of a process that was killed
// while the child looked at Badger: it holds the lock too, and ends at once.
const orphanMax = 10 * time.Second

// owner is who wrote the lock file.
func owner(path string) (pid, name string) {
	b, _ := os.ReadFile(path)
	pid, name, _ = strings.Cut(strings.TrimSpace(string(b)), " ")
	return pid, name
}

// ownerIsGone says that whoever took the lock has ended.
func ownerIsGone(path string) bool {
	pid, _ := owner(path)
	n, err := strconv.Atoi(pid)
	return err == nil && errors.Is(unix.Kill(n, 0), unix.ESRCH)
}

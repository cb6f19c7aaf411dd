package kerberos

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	cacheLockWait  = 2 * time.Second
	cacheLockRetry = 20 * time.Millisecond
)

// cacheAccess is held while a ticket cache is open. A lock of fcntl keeps out only other
// processes, and ends when this one closes any descriptor of the file.
var cacheAccess sync.Mutex

// storeRenewal puts a renewed ticket in the place of its predecessor in the cache at path.
// It leaves alone a cache that kinit has rewritten or kdestroy has removed.
//
// It writes in place, under the lock that MIT's and Heimdal's libraries take. kinit replaces the
// file without that lock, so a rename could undo a concurrent kinit; a write to the old file cannot.
func storeRenewal(path string, renewed *ticket) error {
	cacheAccess.Lock()
	defer cacheAccess.Unlock()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	old, err := lockAndRead(f)
	if err != nil {
		return err
	}
	entry, err := parseCache(old)
	if err != nil || !renewed.extends(entry.ticket) {
		return nil
	}
	encoded, err := entry.encode(renewed)
	if err != nil {
		return err
	}
	return overwrite(f, len(old), slices.Concat(old[:entry.from], encoded, old[entry.to:]))
}

func lockAndRead(f *os.File) ([]byte, error) {
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() || info.Size() > maxFileBytes {
		return nil, fmt.Errorf("it is not a regular file of at most %d MiB", maxFileBytes>>20)
	}
	for end := time.Now().Add(cacheLockWait); ; time.Sleep(cacheLockRetry) {
		err := syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK})
		if err == nil {
			return io.ReadAll(f)
		}
		if time.Now().After(end) {
			return nil, fmt.Errorf("cannot lock it: %w", err)
		}
	}
}

// overwrite grows the file first, so that a full disk leaves the old content whole.
func overwrite(f *os.File, oldSize int, content []byte) error {
	if len(content) > oldSize {
		if _, err := f.WriteAt(content[oldSize:], int64(oldSize)); err != nil {
			return errors.Join(err, f.Truncate(int64(oldSize)))
		}
	}
	if _, err := f.WriteAt(content, 0); err != nil {
		return err
	}
	return errors.Join(f.Truncate(int64(len(content))), f.Sync())
}

// encode returns the entry with t in the place of its ticket.
func (e cacheEntry) encode(t *ticket) ([]byte, error) {
	wire, err := t.wire.Marshal()
	if err != nil {
		return nil, err
	}
	b := binary.BigEndian.AppendUint16(slices.Clone(e.names), uint16(t.key.KeyType))
	if e.version == 3 {
		b = binary.BigEndian.AppendUint16(b, uint16(t.key.KeyType))
	}
	b = append(b, framed(t.key.KeyValue)...)
	for _, moment := range []time.Time{t.authTime, t.start, t.end, t.renewUntil} {
		b = binary.BigEndian.AppendUint32(b, uint32(max(0, moment.Unix())))
	}
	const isSKey = 0
	return slices.Concat(b, []byte{isSKey}, t.flags[:], e.restrictions, framed(wire), framed(nil)), nil
}

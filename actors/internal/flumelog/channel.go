// Package flumelog reads the events that Apache Flume's file channel holds, in its log
// format 3 (Flume 1.3 to 1.11). It opens Flume's files for reading only.
//
// A channel has logs, log-N in its data directories, of put, take, commit and rollback
// records. Its checkpoint is the queue of pointers to put records at one moment, with the
// transactions that were open then. Open replays the later records onto that queue.
package flumelog

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Channel says where Flume keeps a file channel.
type Channel struct {
	CheckpointDir string
	BackupDir     string // empty without useDualCheckpoints
	DataDirs      []string
	// Key returns the AES key of an alias. It is nil if the channel names no key store.
	Key func(alias string) ([]byte, error)
}

// DamageError is a place in Flume's files that cannot be read.
type DamageError struct {
	Path   string
	Offset int64
	Reason string
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("%s at offset %d: %s", e.Path, e.Offset, e.Reason)
}

func damaged(path string, offset int64, format string, args ...any) error {
	return &DamageError{path, offset, fmt.Sprintf(format, args...)}
}

// listLogs returns the logs of all data directories by ascending id, and the directories
// that do not exist.
func (c Channel) listLogs() (logs []*logFile, missing []string, err error) {
	for _, dir := range c.DataDirs {
		entries, err := os.ReadDir(dir)
		if errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, dir)
		} else if err != nil {
			return nil, nil, err
		}
		for _, e := range entries {
			digits, ok := strings.CutPrefix(e.Name(), "log-")
			id, err := strconv.ParseUint(digits, 10, 31)
			if !ok || err != nil {
				continue
			}
			l := &logFile{id: uint32(id), path: filepath.Join(dir, e.Name())}
			info, err := os.Stat(l.path)
			if err != nil {
				return nil, nil, err
			}
			l.size = info.Size()
			logs = append(logs, l)
		}
	}
	slices.SortStableFunc(logs, func(a, b *logFile) int { return int(a.id) - int(b.id) })
	return logs, missing, nil
}

// newestPerDir returns the logs that Flume wrote to last.
func newestPerDir(logs []*logFile) (newest []*logFile) {
	seen := map[string]bool{}
	for _, l := range slices.Backward(logs) {
		if dir := filepath.Dir(l.path); !seen[dir] {
			seen[dir] = true
			newest = append(newest, l)
		}
	}
	return newest
}

// Fingerprint changes when Flume starts or writes, and not when the files are copied or
// moved. It is empty if there are no logs. It reads at most a few MiB per directory.
func (c Channel) Fingerprint() (string, error) {
	logs, _, err := c.listLogs()
	if err != nil || len(logs) == 0 {
		return "", err
	}
	var state []byte
	for _, l := range newestPerDir(logs) {
		end, err := l.dataEnd()
		if err != nil {
			return "", err
		}
		meta, _ := readSmall(l.path + ".meta") // Open reports a bad one
		state = fmt.Appendf(state, "%d %d %x\n", l.id, end, meta)
	}
	sum := sha256.Sum256(state)
	return hex.EncodeToString(sum[:16]), nil
}

// Drained reports that the channel is empty for certain, without a replay: its checkpoint
// has no events, and no log has a record after it.
func (c Channel) Drained() bool {
	meta, err := readCheckpointMeta(c.CheckpointDir)
	if err != nil || meta.size > 0 {
		return false
	}
	takes, err := readInflight(filepath.Join(c.CheckpointDir, "inflighttakes"))
	if err != nil || len(takes) > 0 {
		return false
	}
	logs, _, err := c.listLogs()
	return err == nil && !slices.ContainsFunc(newestPerDir(logs), func(l *logFile) bool {
		if l.readMeta() != nil || l.marks[0].order != meta.order {
			return true
		}
		end, err := l.dataEnd()
		return err != nil || end > l.marks[0].position
	})
}

// lockFile is in each directory of a channel that runs or was killed.
const lockFile = "in_use.lock"

// ErrRunning is wrapped when Flume has the channel open.
var ErrRunning = errors.New("the channel is in use by Flume")

// CheckStopped fails if Flume runs. unsure is a lock file for which that cannot be told.
func (c Channel) CheckStopped() (unsure string, err error) {
	for _, dir := range append([]string{c.CheckpointDir}, c.DataDirs...) {
		f, err := openRegular(filepath.Join(dir, lockFile))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return "", err
		}
		lock := syscall.Flock_t{Type: syscall.F_WRLCK}
		locked := syscall.FcntlFlock(f.Fd(), syscall.F_GETLK, &lock) == nil && lock.Type != syscall.F_UNLCK
		// Flume opens the file a second time and closes that, which drops its POSIX lock.
		// It does keep the first descriptor.
		open, known := hasWriter(f)
		_ = f.Close() // read only
		if locked || open {
			return "", fmt.Errorf("%w: a process has %s open", ErrRunning, f.Name())
		}
		if !known {
			unsure = f.Name()
		}
	}
	return unsure, nil
}

// openRegular does not block on a FIFO.
func openRegular(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		_ = f.Close() // read only
		return nil, damaged(path, 0, "not a regular file")
	}
	return f, nil
}

// smallMax bounds the files that are read whole. It allows 8 million in-flight events.
const smallMax = 64 << 20

func readSmall(path string) ([]byte, error) {
	f, err := openRegular(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read only
	data, err := io.ReadAll(io.LimitReader(f, smallMax+1))
	if len(data) > smallMax {
		return nil, damaged(path, smallMax, "the file is too large")
	}
	return data, err
}

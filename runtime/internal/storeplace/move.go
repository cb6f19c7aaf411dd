package storeplace

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	dircopy "github.com/otiai10/copy"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence"
)

// A move to another file system renames in four steps, so that a crash leaves exactly one
// whole store for Find: NEW.partial to NEW.copied, OLD to OLD.moved, NEW.copied to NEW, and
// last OLD.moved is deleted.
const (
	partialSuffix = ".partial"
	copiedSuffix  = ".copied"
	movedSuffix   = ".moved"
)

const progressInterval = 5 * time.Second

// Move takes the store that Find has returned out of the directories that Flume empties, and
// returns where it is then, also after an error. A store that is open stays.
func (p *Places) Move(dir string) (now string, err error) {
	if to, ok := strings.CutSuffix(dir, copiedSuffix); ok {
		return renamed(dir, to)
	}
	safe, ok := p.safe(slices.Concat(p.own[len(p.data):], p.data, p.shared)) // an existing store keeps its disk if it can
	if p.emptiedAround(dir) == "" || !ok || !isDir(dir) {
		return dir, nil
	}
	if now, err = move(dir, safe.Dir, slog.New(slog.DiscardHandler)); now != dir {
		err = errors.Join(err, point(dir, now))
	}
	return now, err
}

// Relocate is like Move, for an agent whose Dirs have changed: it takes the store to them.
func (p *Places) Relocate(dir string, log *slog.Logger) (now string, err error) {
	p.warnOfMovedCopy(log)
	safe, ok := p.safe(p.own)
	wanted := slices.IndexFunc(p.data, func(c Entry) bool { return p.emptiedAround(c.Dir) == "" })
	if wanted >= 0 && !slices.Contains(p.data, safe) && !holds(p.data, dir) { // safe may be on the disk of checkpointDir
		return dir, fmt.Errorf("%s is not writable", nearestDir(p.data[wanted].Dir))
	}
	right := slices.DeleteFunc(slices.Clone(p.own), func(c Entry) bool {
		return slices.Contains(p.avoided, c) || slices.Contains(p.data, c) != slices.Contains(p.data, safe)
	})
	if !ok || holds(right, dir) || !isDir(dir) || isLink(dir) {
		return dir, nil
	}
	return move(dir, safe.Dir, log)
}

// Receive is like Relocate, for an agent that has no Dirs any more: it takes the store to the free
// shared place to, unless it is in a shared place already.
func (s Shared) Receive(dir, to string, log *slog.Logger) (now string, err error) {
	p := s.all
	p.warnOfMovedCopy(log)
	isShared := slices.ContainsFunc(p.shared, func(e Entry) bool { return durable.SameFile(filepath.Dir(e.Dir), filepath.Dir(dir)) })
	if isShared || !isDir(dir) || isLink(dir) {
		return dir, nil
	}
	p.Record(to + copiedSuffix) // nothing else leads to the copy of an interrupted move
	if now, err = move(dir, to, log); err == nil {
		_ = os.Remove(p.record(to + copiedSuffix).Dir) // one that stays leads nowhere
	}
	return now, err
}

// warnOfMovedCopy names the original that stays if a move is killed in its last step.
func (p *Places) warnOfMovedCopy(log *slog.Logger) {
	for _, r := range withPrefix(p.recordsDir()+"/"+p.agent.Name+".", "") {
		if left := storedir.Follow(r.Dir) + movedSuffix; isDir(left) {
			log.Warn("an interrupted move has left a copy of a store; delete it to free its disk", "copy", left)
			return
		}
	}
}

func move(dir, to string, log *slog.Logger) (now string, err error) {
	if storedir.Exists(to) && !durable.SameFile(dir, to) {
		return dir, fmt.Errorf("move the store to %s: another store is there", to)
	}
	if storedir.Exists(dir) {
		lock, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return dir, err
		}
		defer func() { _ = lock.Close() }()
		if unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
			return dir, persistence.ErrInUse
		}
	}
	if err := durable.MakeDir(filepath.Dir(to), 0o700); err != nil {
		return dir, err
	}
	if storedir.Follow(to) == dir {
		_ = os.Remove(to) // if it stays, the rename fails
	}
	if isLink(dir) {
		return relink(dir, to)
	}
	_ = unix.Rmdir(to) // os.Rename replaces no directory, even an empty one
	if now, err = renamed(dir, to); errors.Is(err, unix.EXDEV) {
		return moveByCopy(dir, to, log)
	}
	return now, err
}

// renamed returns the name that the directory has afterwards: the fsync may fail alone.
func renamed(from, to string) (now string, err error) {
	if err = durable.Rename(from, to); err != nil && isDir(from) {
		return from, err
	}
	return to, err
}

// relink leaves a store where the operator's link leads.
func relink(from, to string) (now string, err error) {
	target, err := filepath.EvalSymlinks(from)
	if err == nil && !durable.SameFile(target, to) {
		err = os.Symlink(target, to)
	}
	if err != nil {
		return from, err
	}
	return to, durable.SyncDir(filepath.Dir(to))
}

func moveByCopy(from, to string, log *slog.Logger) (now string, err error) {
	partial, copied := to+partialSuffix, to+copiedSuffix
	if err = errors.Join(os.RemoveAll(partial), os.RemoveAll(copied), os.Mkdir(partial, 0o700)); err == nil {
		err = copyStore(from, partial, log)
	}
	if err == nil {
		err = durable.Rename(partial, copied)
	}
	if err != nil {
		return from, errors.Join(err, os.RemoveAll(partial), os.RemoveAll(copied))
	}
	if now, err = renamed(from, from+movedSuffix); now == from {
		return from, errors.Join(err, os.RemoveAll(copied))
	}
	if now, err = renamed(copied, to); err != nil {
		return now, err
	}
	return to, os.RemoveAll(from + movedSuffix)
}

func copyStore(from, to string, log *slog.Logger) error {
	dirs, report := []string{to}, rate.Sometimes{Interval: progressInterval}
	var bytes int64
	visit := func(info os.FileInfo, _, target string) (skip bool, err error) {
		report.Do(func() { log.Info("copying the store to another disk", "from", from, "to", to, "copiedMiB", bytes>>20) })
		bytes += info.Size()
		if info.IsDir() {
			dirs = append(dirs, target)
		}
		return info.Mode().Type() == os.ModeSocket, nil
	}
	err := dircopy.Copy(from, to, dircopy.Options{Skip: visit, Sync: true, PreserveTimes: true, PreserveOwner: os.Geteuid() == 0})
	for _, dir := range dirs { // the library fsyncs only files
		err = errors.Join(err, durable.SyncDir(dir))
	}
	return err
}

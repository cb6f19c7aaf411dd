package disks

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// Load finds the data disks, and locks them. It writes to none that it does not recognize. One that is
// missing or broken is offline; an error means that the store must not open.
func (s *Set) Load(exists bool) error {
	if err := s.loadRegistry(); err != nil {
		return fmt.Errorf("the data disks are %w: read the list of disks: %w; see sluice check", ErrOffline, err)
	}
	return s.loadDisks(exists, inspect)
}

func (s *Set) loadDisks(exists bool, inspect func(path string) finding) error {
	paths, err := s.paths()
	if err != nil || len(paths)+len(s.registry.Disks) == 0 {
		return err
	}
	found := task.Map(paths, inspect)
	for _, f := range found {
		if !exists && f.marker.Registry != "" && f.marker.Registry != s.registry.ID {
			return fmt.Errorf("%s is a data disk of the store that was in %s, but %s is empty: mount that disk; if it is lost for good, empty the node's other directories too",
				f.path, f.marker.Main, s.Main)
		}
	}
	listed, unlisted := match(s.registry, found)
	for _, m := range listed {
		if m.known || !s.Offline {
			s.addMatched(m)
		}
	}
	if err := s.addUnlisted(unlisted); err != nil {
		return err
	}
	for _, d := range s.all[1:] {
		if !d.registered {
			continue
		}
		d.writeAtStart(d.attach)
		if err := d.point(d.Failure() == nil); err != nil {
			return err
		}
	}
	return s.all[0].measure()
}

// paths returns the directories to look at. A command on a stopped node needs no list, unless the store
// was moved or copied: the disks may then be the original's.
func (s *Set) paths() (paths []string, err error) {
	if len(s.Listed) > Max {
		return nil, fmt.Errorf("%w: %d data disks are listed; a node takes at most %d", ErrList, len(s.Listed), Max)
	}
	if s.Offline && len(s.Listed) == 0 {
		for _, e := range s.registry.Disks {
			paths = append(paths, e.Path)
		}
		if len(paths) > 0 && !durable.SameFile(s.Main, s.registry.Main) {
			return nil, fmt.Errorf("%w: this store was in %s, and has the data disks %q: name each of them with --disk", ErrList, s.registry.Main, paths)
		}
		return slices.Compact(slices.Sorted(slices.Values(paths))), nil
	}
	for _, path := range s.Listed {
		if path, err = filepath.Abs(path); err != nil {
			return nil, err
		}
		if folder := s.ownFolderAround(path); folder != "" {
			return nil, fmt.Errorf("%w: %s cannot be a data disk, since the node keeps its own files in %s; mount it elsewhere", ErrList, path, folder)
		}
		if path != s.Main && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths, nil
}

// ownFolderAround returns the folder of the store in which path lies; "" if there is none.
func (s *Set) ownFolderAround(path string) string {
	for _, name := range []string{Folder, "segments", "badger", "aside", "backup-links"} {
		folder := filepath.Join(s.Main, name)
		if within, _ := filepath.Rel(folder, path); filepath.IsLocal(within) {
			return folder
		}
	}
	return ""
}

// inspect reads what a directory says about itself, for at most hungAfter.
func inspect(path string) finding {
	f, done := finding{path: path}, make(chan struct{})
	task.Go(health.StopNode, func() {
		defer close(done)
		if f.err = readLine(filepath.Join(path, markerName), &f.marker); errors.Is(f.err, fs.ErrNotExist) {
			f.err = nil
		}
		if _, err := os.Stat(filepath.Join(path, "witness")); err == nil {
			f.err = errors.New("it is the main directory of a store")
		}
		files, _ := os.ReadDir(filepath.Join(path, dataFolder)) // a probe reports the error
		f.hasSegments = len(files) > 0
	})
	if !task.WaitAtMost(done, hungAfter) {
		return finding{path: path, err: errHung}
	}
	return f
}

func (s *Set) addMatched(m matched) *Disk {
	if !m.known {
		s.registry.Last++
		m.Number = s.registry.Last
	}
	d := s.add(m.Number, m.Path)
	d.registered, d.stamps, d.draining = m.known, m.Stamps, m.Draining
	if m.err != nil {
		d.Fail(m.err)
	}
	return d
}

// addUnlisted keeps the disks that still have segments, as offline ones. The others are forgotten.
func (s *Set) addUnlisted(unlisted []entry) error {
	if len(unlisted) == 0 {
		return nil
	}
	links, err := s.Links()
	if err != nil {
		return err
	}
	for _, e := range unlisted {
		if !slices.ContainsFunc(links, func(link Link) bool { return link.Disk == e.Number }) {
			continue
		}
		if f := inspect(e.Path); f.marker.Number == e.Number && s.registry.check(f) == nil {
			return fmt.Errorf("%w: the data disk %s has records of this node, but is not listed: name it with --disk or in log.dirs; to remove it, run sluice disk drain first, or unmount it if it is broken", ErrList, e.Path)
		}
		s.addMatched(matched{entry: e, known: true, err: errors.New("it is missing, and not listed")}).listed = false
	}
	return nil
}

// writeAtStart is Write for the time before the monitor runs. It reports success.
func (d *Disk) writeAtStart(op func() error) bool {
	defer time.AfterFunc(hungAfter, task.Guard(health.StopNode, func() { d.Fail(errHung) })).Stop()
	err := d.Write(op)
	if err != nil && (!errors.Is(err, ErrFull) || !d.registered) {
		d.Fail(err)
	}
	return err == nil
}

// attach locks and probes the disk.
func (d *Disk) attach() error {
	path := filepath.Join(d.Path, lockName)
	if d.Main() {
		path = filepath.Join(d.Path, Folder, lockName)
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return errors.Join(fmt.Errorf("it is listed twice, or another process uses it: %w", err), f.Close())
	}
	d.lock.Store(f)
	return d.probe()
}

// Activate records this start on every disk, takes the new disks into use, and deletes the files that
// no link leads to. The store calls it once it has found itself whole.
func (s *Set) Activate() error {
	if s.Offline || !s.Several() && len(s.registry.Disks) == 0 {
		return nil
	}
	if s.registry.ID == "" {
		s.registry.ID = rand.Text()
	}
	s.registry.Main = s.Main
	stamp := rand.Text()
	for _, d := range s.all[1:] {
		if d.Failure() == nil {
			d.stamps = append(d.stamps, stamp)
		}
	}
	if err := errors.Join(os.MkdirAll(filepath.Join(s.Main, Folder), 0o700), durable.SyncDir(s.Main), s.all[0].attach()); err != nil {
		return err
	}
	if err := s.save(); err != nil {
		return err
	}
	for _, d := range s.all[1:] {
		if !d.writeAtStart(func() error { return d.mark(stamp) }) {
			continue
		}
		if !d.registered {
			s.Log.Info("added a data disk", "dir", d.Path)
		}
		d.registered, d.stamps = true, stamps{stamp}
		if err := d.point(true); err != nil {
			return err
		}
	}
	if err := errors.Join(s.save(), s.all[0].measure()); err != nil { // its headroom depends on the new disks
		return err
	}
	return s.sweep()
}

// mark writes the disk's marker, and first prepares a new disk.
func (d *Disk) mark(stamp string) error {
	if !d.registered {
		if _, err := os.Readlink(filepath.Join(d.set.Main, "segments")); err == nil {
			return errors.New("the main directory's segments folder is a symbolic link; make it a directory")
		}
		if durable.SameFile(d.Path, d.set.Main) { // inspect cannot tell at the first start
			return errors.New("it is another name of the main directory")
		}
		if err := os.MkdirAll(d.folder(), 0o700); err != nil {
			return err
		}
		_ = durable.SyncDir(filepath.Dir(d.Path)) // it may be unreadable, or a read-only root
		if err := d.attach(); err != nil {
			return err
		}
	}
	r := &d.set.registry
	return writeLine(filepath.Join(d.Path, markerName), marker{Registry: r.ID, Main: r.Main, Number: d.Number, Stamp: stamp})
}

// erase deletes what the store has in the directory of a forgotten disk.
func (d *Disk) erase() error {
	d.unlock()
	return errors.Join(os.RemoveAll(d.folder()), remove(filepath.Join(d.Path, lockName)), remove(filepath.Join(d.Path, markerName)))
}

package disks

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
)

// Activate takes the new disks into use, and deletes what Verify has found dead. The store calls it
// once it has found itself whole.
func (s *Set) Activate(index Index) error {
	if s.salvaging || !s.Several() && s.registry.ID == "" {
		return nil
	}
	if err := errors.Join(dropLinks(s.verified, index), remove(s.stagingPath())); err != nil || s.Offline {
		return err
	}
	for _, d := range s.all[1:] {
		if d.Failure() != nil {
			continue
		}
		if err := d.sweep(context.Background(), s.verified); err != nil {
			d.suspend(err)
		}
	}
	s.verified = decision{}
	if s.registry.ID == "" {
		s.registry.ID = rand.Text()
	}
	moved := s.registry.Main != s.Main
	s.registry.Main = s.Main
	if err := errors.Join(os.MkdirAll(filepath.Join(s.Main, Folder), 0o700), durable.SyncDir(s.Main), s.all[0].attach(), s.save()); err != nil {
		return err
	}
	for _, d := range s.all[1:] {
		switch {
		case !d.registered && d.atStart(d.prepare):
			if err := d.register(); err != nil {
				return err
			}
		case d.registered && moved && !d.ReadOnly():
			d.atStart(func() error { return d.mark(d.stamps[0]) })
		}
	}
	return s.all[0].measure() // its headroom depends on the new disks
}

// attach locks the disk, and writes nothing to it.
func (d *Disk) attach() error {
	path := filepath.Join(d.Path, lockName)
	if d.Main() {
		path = filepath.Join(d.Path, Folder, lockName)
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	readOnly := errors.Is(err, syscall.EROFS) && !d.Main()
	if readOnly {
		f, err = os.Open(path)
	}
	if err != nil {
		return err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return errors.Join(fmt.Errorf("%w: %w", errLocked, err), f.Close())
	}
	d.readOnly.Store(readOnly)
	d.lock.Store(f)
	return d.measure()
}

var errLocked = errors.New("it is listed twice, or another process uses it")

// firstProbe is the first write to a disk that the store knows. One that is read-only can still be read.
func (d *Disk) firstProbe() error {
	err := d.probe()
	if errors.Is(err, syscall.EROFS) {
		d.readOnly.Store(true)
		return nil
	}
	return err
}

// prepare makes a data disk of an empty directory.
func (d *Disk) prepare() error {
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
	if err := d.probe(); err != nil {
		return err
	}
	return d.mark(d.nextStamp)
}

// register adds a prepared disk to the list.
func (d *Disk) register() error {
	if err := d.point(true); err != nil {
		return err
	}
	d.set.mu.Lock()
	d.registered, d.stamps = true, stamps{d.nextStamp}
	d.set.mu.Unlock()
	if err := d.set.save(); err != nil {
		return err
	}
	d.stamped.Store(true)
	d.set.Log.Info("added a data disk", "dir", d.Path)
	return nil
}

func (d *Disk) mark(stamp string) error {
	r := &d.set.registry
	return writeLine(filepath.Join(d.Path, storedir.DiskMarker), marker{Registry: r.ID, Main: r.Main, Number: d.Number, Stamp: stamp, Owner: d.set.owner()})
}

// stamp outdates all copies of a data disk, before its first segment is written in this run. Until
// then a copy that is as complete may take its place.
func (d *Disk) stamp() error {
	if d.stamped.Load() || d.Main() || d.set.Offline {
		return nil
	}
	d.stamping.Lock()
	defer d.stamping.Unlock()
	if d.stamped.Load() {
		return nil
	}
	if err := d.saveStamps(func(old stamps) stamps { return slices.Compact(append(slices.Clone(old), d.nextStamp)) }); err != nil {
		return err
	}
	if err := d.mark(d.nextStamp); err != nil {
		return err
	}
	if err := d.saveStamps(func(stamps) stamps { return stamps{d.nextStamp} }); err != nil {
		return err
	}
	d.stamped.Store(true)
	return nil
}

func (d *Disk) saveStamps(change func(stamps) stamps) error {
	d.set.mu.Lock()
	d.stamps = change(d.stamps)
	d.set.mu.Unlock()
	return d.set.save()
}

// erase deletes what the store has in the directory of a forgotten disk.
func (d *Disk) erase() error {
	d.unlock()
	return errors.Join(os.RemoveAll(d.folder()), remove(filepath.Join(d.Path, lockName)), remove(filepath.Join(d.Path, storedir.DiskMarker)))
}

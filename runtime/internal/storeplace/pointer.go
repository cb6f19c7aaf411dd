package storeplace

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
)

// point writes a pointer to store, unless path is a directory or leads to another store. It
// replaces a symbolic link, through which Flume would delete the store.
func point(path, store string) error {
	if to := storedir.Follow(path); isLink(path) {
		if target, err := filepath.EvalSymlinks(path); err == nil && storedir.Exists(target) && !durable.SameFile(target, store) {
			store = target
		}
	} else if to == store || isDir(path) || storedir.Exists(to) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.File{Path: path, Mode: 0o644}.Replace(storedir.Pointer(store))
}

// Link leaves pointers to store in the checkpointDirs, where it is found once the channel
// that named its place is gone, and is missed if it vanishes.
func (p *Places) Link(store string) error {
	var errs []error
	for _, pointer := range p.pointers {
		dir := filepath.Dir(pointer.Dir)
		// Users' scripts name the store by this path.
		if slices.Index(p.checkpointDirs, dir) == 0 && holds(p.data, store) {
			_ = point(dir+besideSuffix, store) // the parent need not be writable
		}
		if storedir.Follow(dir+besideSuffix) == store {
			if isLink(pointer.Dir) {
				errs = append(errs, os.Remove(pointer.Dir))
			}
			pointer.Dir = filepath.Join(dir, "sluice")
		}
		if !durable.SameFile(dir, filepath.Dir(store)) || len(p.own) == 0 {
			errs = append(errs, point(pointer.Dir, store))
		}
	}
	p.Record(store)
	return errors.Join(errs...)
}

// Unlink removes the pointers to store from the directories that the agent no longer names, and
// those to other stores from its Dirs.
func (p *Places) Unlink(store string, formerDirs []string) {
	for _, dir := range append(p.Dirs(), formerDirs...) {
		inside, former := filepath.Join(dir, "sluice"), !slices.Contains(p.Dirs(), dir)
		for _, pointer := range []string{inside, inside + "." + p.agent.Name, dir + besideSuffix, p.record(dir).Dir} {
			if to := storedir.Follow(pointer); to != pointer && durable.SameFile(to, store) == former {
				_ = os.Remove(pointer) // one that stays makes a start ask
			}
		}
	}
}

func (p *Places) recordsDir() string { return filepath.Join(p.home, ".flume", "sluice", ".stores") }

func (p *Places) record(dir string) Entry {
	name := fmt.Sprintf("%s.%.8x", p.agent.Name, sha256.Sum256([]byte(dir)))
	return Entry{Dir: filepath.Join(p.recordsDir(), name)}
}

// records are pointers in the home directory, one for each of Dirs. They outlast what Flume deletes.
func (p *Places) records() (records []Entry) {
	for _, dir := range p.Dirs() {
		records = append(records, p.record(dir))
	}
	return records
}

// Record notes store in the home directory, for Vanished and Stores.
func (p *Places) Record(store string) {
	for _, r := range append(p.records(), p.record(store)) {
		_ = point(r.Dir, store) // a service user may have no home to write to
	}
}

// Vanished returns a recorded store that is gone with its pointers, if dir holds none, or "".
func (p *Places) Vanished(dir string) string {
	for _, r := range p.records() {
		if to := storedir.Follow(r.Dir); to != r.Dir && !storedir.Exists(to) && !storedir.Exists(dir) {
			return to
		}
	}
	return ""
}

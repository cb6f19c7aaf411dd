package disks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/sluicehq/sluice/internal/durable"
)

// The names in the main directory, and in that of a data disk.
const (
	Folder     = "disks"
	dataFolder = "disk.segments"
	lockName   = "disk.lock"
)

func (d *Disk) folder() string { return filepath.Join(d.Path, dataFolder) }

func fileName(gid, segment uint32) string { return fmt.Sprintf("%08x-%08x.seg", gid, segment) }

// File is the path of a segment on a data disk.
func (d *Disk) File(gid, segment uint32) string {
	return filepath.Join(d.folder(), fileName(gid, segment))
}

// pointer is the link to the disk's folder, through which the links of its segments lead.
func (d *Disk) pointer() string {
	return filepath.Join(d.set.Main, Folder, strconv.FormatUint(uint64(d.Number), 10))
}

// point makes the links of the disk's segments lead to its files, or nowhere. Each start does it again.
func (d *Disk) point(online bool) error {
	if to, err := os.Readlink(d.pointer()); err == nil && to == d.folder() && online {
		return nil
	}
	if err := remove(d.pointer()); err != nil || !online {
		return err
	}
	return os.Symlink(d.folder(), d.pointer())
}

func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Link is the name of a segment that is on a data disk.
type Link struct {
	Path               string // in the main directory
	Disk, GID, Segment uint32
}

// readLink returns false for a file, and for a link that the store has not made.
func readLink(path string) (Link, bool) {
	link := Link{Path: path}
	to, err := os.Readlink(path)
	if err == nil {
		_, err = fmt.Sscanf(filepath.Base(filepath.Dir(to))+" "+filepath.Base(to), "%d %08x-%08x.seg", &link.Disk, &link.GID, &link.Segment)
	}
	return link, err == nil
}

// walk calls fn for everything at or below path, which may be missing.
func walk(path string, fn func(path string, entry fs.DirEntry) error) error {
	return filepath.WalkDir(path, func(path string, entry fs.DirEntry, err error) error {
		if err == nil {
			return fn(path, entry)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// eachFile is walk for files and links.
func eachFile(path string, fn func(path string, entry fs.DirEntry)) error {
	return walk(path, func(path string, entry fs.DirEntry) error {
		if !entry.IsDir() {
			fn(path, entry)
		}
		return nil
	})
}

// Links returns those of all logs, deleted ones included.
func (s *Set) Links() (links []Link, err error) {
	err = eachFile(filepath.Join(s.Main, "segments"), func(path string, entry fs.DirEntry) {
		if entry.Type() != fs.ModeSymlink {
			return
		}
		if link, ok := readLink(path); ok {
			links = append(links, link)
		}
	})
	return links, err
}

// Found is told of each segment that the log has when it is opened. It works on nil.
func (p *Placement) Found(segment uint32, path string) {
	if p == nil {
		return
	}
	link, _ := readLink(path)
	if d := p.set.byNumber(link.Disk); d != nil { // otherwise Verify refuses or drops it
		p.note(segment, d)
	}
}

// Create makes the empty file of a segment at the log's home. The caller fsyncs the folder of path.
// It works on nil.
func (p *Placement) Create(segment uint32, path string) error {
	if p == nil {
		return createEmpty(path)
	}
	for p.Failure() == nil {
		err := p.createOn(p.Home(), segment, path)
		if !errors.Is(err, ErrFull) && !errors.Is(err, ErrOffline) { // after these, the home changes
			return err
		}
	}
	return p.Failure()
}

func (p *Placement) createOn(d *Disk, segment uint32, path string) (err error) {
	release, err := d.hold()
	if err != nil {
		return err
	}
	defer release()
	if d.Main() {
		err = createEmpty(path)
	} else if err = d.createFile(d.File(p.gid, segment)); err == nil {
		err = p.link(d, segment, path, path)
	}
	if err != nil {
		return err
	}
	if p.note(segment, d); d.Main() {
		return nil
	}
	return durable.SyncDir(filepath.Dir(path)) // so a file with bytes and no link proves that the main disk is older
}

// hold keeps d from being forgotten while a file is on its way there.
func (d *Disk) hold() (release func(), err error) {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	if !d.listed {
		return nil, fmt.Errorf("disk %s is %w", d.Path, ErrOffline)
	}
	d.segments++
	return func() {
		d.set.mu.Lock()
		defer d.set.mu.Unlock()
		d.segments--
	}, nil
}

// createFile durably makes an empty file. One of that name has no link.
func (d *Disk) createFile(path string) error {
	if err := d.Write(func() error { return errors.Join(remove(path), createEmpty(path)) }); err != nil {
		return err
	}
	return d.Sync(func() error { return durable.SyncDir(filepath.Dir(path)) })
}

func createEmpty(path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	return f.Close()
}

// link creates, as name, the link that leads from path to the segment's file on d.
func (p *Placement) link(d *Disk, segment uint32, path, name string) error {
	to, err := filepath.Rel(filepath.Dir(path), filepath.Join(d.pointer(), fileName(p.gid, segment)))
	if err != nil {
		return err
	}
	return os.Symlink(to, name)
}

// Remove deletes a segment of the log, or a folder of them. It works on nil.
func (p *Placement) Remove(path string) error {
	if p == nil {
		return os.RemoveAll(path)
	}
	var segments []uint32
	var links []Link
	err := eachFile(path, func(path string, entry fs.DirEntry) {
		var segment uint32
		if _, err := fmt.Sscanf(entry.Name(), "%08x.seg", &segment); err == nil {
			segments = append(segments, segment)
		}
		if link, ok := readLink(path); ok {
			links = append(links, link)
		}
	})
	if err = errors.Join(err, os.RemoveAll(path)); err == nil && len(links) > 0 {
		err = durable.SyncDir(filepath.Dir(path))
	}
	if err != nil {
		return err
	}
	for _, link := range links {
		if d := p.set.byNumber(link.Disk); d != nil {
			d.discard(d.File(link.GID, link.Segment))
		}
	}
	for _, segment := range segments {
		p.note(segment, nil)
	}
	return nil
}

// discard deletes a file that has no link. If that fails, the next start does it.
func (d *Disk) discard(path string) {
	if !d.ReadOnly() {
		_ = d.change(func() error { return remove(path) })
	}
}

// Erase deletes the folder of a log that is gone, and forgets its placement.
func (s *Set) Erase(gid uint32, folder string) error {
	p := s.Place(gid)
	if err := p.Remove(folder); err != nil || p == nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range p.on { // an earlier attempt has deleted their links
		d.segments--
	}
	clear(p.on)
	delete(s.placements, gid)
	return nil
}

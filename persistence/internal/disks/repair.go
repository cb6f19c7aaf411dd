package disks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
)

// Repair leaves a store in which every link leads to a file, and forgets the offline disks in lost without
// touching them. The segments of the links that it deletes are then missing as they can be on one disk.
// nameOf returns the name that a file without a link should have; "" if nothing needs it.
// No log is open yet.
func (v *Salvage) Repair(lost []string, nameOf func(gid, segment uint32) string) error {
	s := v.set
	for _, link := range v.Links {
		if d := v.DiskOf(link); d != nil && !slices.Contains(lost, d.Path) {
			if err := d.change(d.inPlace); err != nil { // it has gone since the check
				return err
			}
		}
	}
	if err := v.repairFiles(); err != nil {
		return err
	}
	if err := v.removeDangling(); err != nil { // first: the segment may have moved to another disk
		return err
	}
	if err := v.relink(nameOf); err != nil {
		return err
	}
	for _, d := range s.all[1:] {
		if d.Failure() == nil || !slices.Contains(lost, d.Path) {
			continue
		}
		if err := s.Forget(d); err != nil {
			return err
		}
	}
	return nil
}

// repairFiles rewrites the markers and the list, where they were damaged.
func (v *Salvage) repairFiles() (err error) {
	for dir, m := range v.markers {
		err = errors.Join(err, writeLine(filepath.Join(dir, storedir.DiskMarker), m))
	}
	if len(v.Defects) > 0 {
		err = errors.Join(err, v.set.save(), durable.SyncDir(v.set.Main))
	}
	return err
}

func (v *Salvage) removeDangling() (err error) {
	folders := map[string]bool{}
	for _, link := range v.Links {
		if !link.Dangling() {
			continue
		}
		if err := remove(link.Path); err != nil {
			return err
		}
		folders[filepath.Dir(link.Path)] = true
	}
	for folder := range folders {
		err = errors.Join(err, durable.SyncDir(folder))
	}
	return err
}

// relink gives files their names back, before a start deletes them. For the file of an interrupted
// deletion that is harmless: it is as if the deletion had not begun.
func (v *Salvage) relink(nameOf func(gid, segment uint32) string) error {
	unnamed, err := v.unnamed(nameOf)
	for _, link := range unnamed {
		folder := filepath.Dir(link.Path)
		if err := os.MkdirAll(folder, 0o700); err != nil {
			return err
		}
		if err := v.set.Place(link.GID).link(v.DiskOf(link), link.Segment, link.Path, link.Path); err != nil {
			return err
		}
		for ; len(folder) >= len(v.set.Main) && folder != filepath.Dir(folder); folder = filepath.Dir(folder) {
			if err := durable.SyncDir(folder); err != nil {
				return err
			}
		}
	}
	return err
}

// unnamed returns the links that are missing, by path. Of the two files of an interrupted move, the larger counts.
func (v *Salvage) unnamed(nameOf func(gid, segment uint32) string) (map[string]Link, error) {
	links, sizes := map[string]Link{}, map[string]int64{}
	for _, d := range v.set.all[1:] {
		if d.Failure() != nil {
			continue
		}
		err := eachFile(d.folder(), func(_ string, entry fs.DirEntry) {
			link := Link{Disk: d.Number}
			if _, err := fmt.Sscanf(entry.Name(), "%08x-%08x.seg", &link.GID, &link.Segment); err != nil {
				return
			}
			link.Path = nameOf(link.GID, link.Segment)
			if _, err := os.Lstat(link.Path); link.Path == "" || err == nil {
				return
			}
			if info, err := entry.Info(); err == nil && info.Size() > sizes[link.Path] {
				links[link.Path], sizes[link.Path] = link, info.Size()
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return links, nil
}

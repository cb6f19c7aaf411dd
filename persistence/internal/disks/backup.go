package disks

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// backupPrefix begins the name of a backup's hard link on a data disk. It lies among the segments,
// because a full disk may have no room for a folder.
const backupPrefix = "backup-"

// LinkForBackup makes a hard link to the segment called path, on the disk that has its file. On the
// main disk that link is onMain. No move may be committed meanwhile.
func (s *Set) LinkForBackup(path, onMain string) (d *Disk, name string, err error) {
	link, ok := readLink(path)
	if !ok {
		return s.all[0], onMain, os.Link(path, onMain)
	}
	if d = s.byNumber(link.Disk); d == nil {
		return nil, "", fmt.Errorf("%s is on a disk that was removed", path)
	}
	from, to := d.File(link.GID, link.Segment), filepath.Join(d.folder(), backupPrefix+filepath.Base(onMain))
	if d.ReadOnly() { // nothing deletes or changes its files
		return d, from, nil
	}
	return d, to, d.Do(func() error { return os.Link(from, to) })
}

// UnlinkForBackup undoes LinkForBackup.
func (d *Disk) UnlinkForBackup(name string) error {
	if !d.Main() && !strings.HasPrefix(filepath.Base(name), backupPrefix) {
		return nil
	}
	return d.Do(func() error { return os.Remove(name) })
}

// RemoveBackupLinks deletes those on the data disks. An offline disk keeps them until a start finds it.
func (s *Set) RemoveBackupLinks() {
	for _, d := range s.all[1:] {
		_ = d.change(func() error { // an error takes the disk offline
			return eachFile(d.folder(), func(path string, entry fs.DirEntry) {
				if strings.HasPrefix(entry.Name(), backupPrefix) {
					d.discard(path)
				}
			})
		})
	}
}

// Room returns the bytes that segments may still take, without waiting for the disk.
func (d *Disk) Room() int64 { return d.room() }

// Of returns the data disks that the store in main had at its last start; none if that is unknown.
func Of(main string) (paths []string) {
	r, _ := readRegistry(main) // opening the store reports the error
	for _, e := range r.Disks {
		paths = append(paths, e.Path)
	}
	return paths
}

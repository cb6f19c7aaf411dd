package disks

import (
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/sluicehq/sluice/internal/durable"
)

// sweep deletes the files that have no link: those of an interrupted creation, move or deletion, and
// those of replicas that were refilled while their disk was offline. Nothing else may run meanwhile.
func (s *Set) sweep() error {
	links, err := s.Links()
	if err != nil {
		return err
	}
	linked := map[Link]bool{}
	for _, link := range links {
		link.Path = ""
		linked[link] = true
	}
	orphans := map[uint32][]Link{} // by log
	for _, d := range s.all[1:] {
		for _, file := range d.files() {
			if !linked[file] && !s.mayNeed(file) {
				orphans[file.GID] = append(orphans[file.GID], file)
			}
		}
	}
	for gid, files := range orphans {
		if err := s.syncLinks(gid); err != nil {
			return err
		}
		for _, file := range files {
			d := s.byNumber(file.Disk)
			d.discard(d.File(file.GID, file.Segment))
		}
	}
	return remove(s.stagingPath())
}

// files returns the segments on a data disk, as links without a path; none if it is offline.
func (d *Disk) files() (files []Link) {
	if d.Failure() != nil {
		return nil
	}
	_ = d.blame(eachFile(d.folder(), func(_ string, entry fs.DirEntry) {
		file := Link{Disk: d.Number}
		if _, err := fmt.Sscanf(entry.Name(), "%08x-%08x.seg", &file.GID, &file.Segment); err == nil {
			files = append(files, file)
		}
	}))
	return files
}

// mayNeed reports whether the log of a file has found it, or is offline. A lost link may be the reason
// for that, and a repair can restore it.
func (s *Set) mayNeed(file Link) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.placements[file.GID]
	return p != nil && (p.Failure() != nil || p.on[file.Segment] == s.byNumber(file.Disk))
}

// syncLinks fsyncs the folders of a log. A killed process may have replaced a link without that, and a
// power cut would bring the old one back.
func (s *Set) syncLinks(gid uint32) error {
	return walk(filepath.Join(s.Main, "segments", fmt.Sprintf("%08x", gid)), func(path string, entry fs.DirEntry) error {
		if !entry.IsDir() {
			return nil
		}
		return durable.SyncDir(path)
	})
}

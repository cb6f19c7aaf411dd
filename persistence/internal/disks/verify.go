package disks

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// Index is the store's logs, as a Set needs them to verify its disks.
type Index interface {
	// Needs reads the index of the wanted logs, which must not change meanwhile.
	Needs(wanted func(gid uint32) bool) (Needs, error)
	// Drop deletes a link that leads nowhere.
	Drop(Link) error
}

// Verify is the second half of Load, once the logs are loaded. It takes the data disks offline that lack
// something, and changes no disk unless all agree. An error means that the store must not open.
func (s *Set) Verify(index Index) error {
	if s.registry.ID == "" {
		return nil
	}
	verdict, err := s.weigh(index)
	if err != nil {
		return err
	}
	if err := s.refuse(verdict); err != nil {
		return err
	}
	s.verified = verdict
	known := slices.DeleteFunc(slices.Clone(s.all[1:]), func(d *Disk) bool { return !d.registered })
	returned := false
	for _, d := range known {
		if why := verdict.incomplete[d.Number]; why != nil {
			d.Fail(why)
		}
		returned = d.notePresence(s.loaded.sequence) || returned
	}
	if returned && !s.Offline { // before a probe records a later sequence
		if err := s.save(); err != nil {
			return err
		}
	}
	task.Parallel(known, func(_ int, d *Disk) { d.atStart(d.firstProbe) })
	for _, d := range known {
		d.notePresence(s.loaded.sequence)
		if err := d.point(d.Failure() == nil); err != nil {
			return err
		}
	}
	return nil
}

// weigh decides with the contents of all disks that are online.
func (s *Set) weigh(index Index) (decision, error) {
	files := map[uint32]sizes{}
	for i, listed := range task.Map(s.all[1:], (*Disk).listAtStart) {
		if listed != nil {
			files[s.all[i+1].Number] = listed
		}
	}
	e := s.loaded
	var err error
	e.contents, err = s.readContents(index, files, func(uint32) bool { return true })
	if err != nil {
		return decision{}, err
	}
	return decide(e), nil
}

// listAtStart returns nil for a disk that is new or offline.
func (d *Disk) listAtStart() sizes {
	var files sizes
	if !d.registered || !d.atStart(func() (err error) { files, err = d.listFiles(); return err }) {
		return nil
	}
	return files
}

// readContents adds the main disk to the files of data disks. It reads the index last: a log that is
// deleted meanwhile must not seem to have lost its links.
func (s *Set) readContents(index Index, files map[uint32]sizes, wanted func(gid uint32) bool) (*contents, error) {
	names, onMain, err := s.listMain()
	if err != nil {
		return nil, err
	}
	files[0] = onMain
	needs, err := index.Needs(wanted)
	return &contents{Needs: needs, names: names, files: files}, err
}

func (s *Set) refuse(verdict decision) error {
	if len(verdict.refusal) == 0 {
		return nil
	}
	return &health.ErrDamaged{Dir: s.Main, Doubts: verdict.refusal}
}

// notePresence sets entry.AbsentSince, for the next save. It reports whether an absence has ended.
func (d *Disk) notePresence(sequence uint64) (returned bool) {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	if d.Failure() != nil || d.ReadOnly() {
		d.absentSince = cmp.Or(d.absentSince, sequence)
		return false
	}
	returned = d.absentSince != 0
	d.absentSince = 0
	return returned
}

func dropLinks(verdict decision, index Index) error {
	for _, link := range verdict.deadLinks {
		if err := index.Drop(link); err != nil {
			return err
		}
	}
	return nil
}

// sweep deletes the dead files of d. No segment may be created on it meanwhile.
func (d *Disk) sweep(ctx context.Context, verdict decision) error {
	synced := map[uint32]bool{}
	for _, file := range verdict.deadFiles {
		if file.Disk != d.Number || d.ReadOnly() || d.set.inUse(file) {
			continue
		}
		if !synced[file.GID] {
			if err := d.set.syncLinks(file.GID); err != nil {
				return err
			}
			synced[file.GID] = true
		}
		if err := d.try(ctx, func() error { return remove(d.File(file.GID, file.Segment)) }); err != nil {
			return err
		}
	}
	return nil
}

// inUse reports whether a replay has made a segment in the place of a dead file.
func (s *Set) inUse(file Link) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.placements[file.GID]
	return p != nil && p.on[file.Segment] == s.byNumber(file.Disk)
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

package repair

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/check"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/segment"
)

// lostDisks returns the disks that a repair gives up. Each must be named, unless its absence is the only
// damage: whoever repairs something else may not know that a disk is not mounted.
func lostDisks(found check.Report, named []string) (lost []string, err error) {
	for _, dir := range named {
		if dir, err = filepath.Abs(dir); err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(found.Disks, func(d check.DiskReport) bool { return d.Dir == dir && d.Offline != "" }) {
			return nil, fmt.Errorf("nothing was changed: --lost-disk %s is not an offline disk of this node; unmount a broken disk first, and name a replaced one as sluice check lists it", dir)
		}
		lost = append(lost, dir)
	}
	if only := check.OnlyAbsentDisk(found); only != "" && len(lost) == 0 {
		lost = []string{only}
	}
	for _, d := range found.Disks {
		if d.Missed() && !slices.Contains(lost, d.Dir) {
			return nil, fmt.Errorf("nothing was changed: mount the disk %s first; if it is lost for good, add --lost-disk %[1]s", d.Dir)
		}
	}
	return lost, nil
}

// LoadDisks finds the data disks; for a repair, also past damage.
func (r *Repair) LoadDisks(dd *datadir.Dir, exists bool) (err error) {
	sequence := durability.LastSequence(dd.Path)
	if r == nil {
		return dd.Disks.Load(exists, sequence)
	}
	r.disks, err = dd.Disks.Salvage(sequence)
	if err != nil || !r.disks.MainIsOlder {
		return err
	}
	r.behind = true
	if err = refuseDiverged(dd, r.disks); err != nil {
		r.disks.Close()
	}
	return err
}

// SequenceOfDisks is the last transaction that a data disk has recorded, for a repair; otherwise 0.
// The repaired store goes on from there, or it would still be older than that disk.
func (r *Repair) SequenceOfDisks() uint64 {
	if r == nil {
		return 0
	}
	return r.disks.Sequence
}

// RepairDisks runs once Badger is open, and before the logs are.
func (r *Repair) RepairDisks() error {
	if r == nil {
		return nil
	}
	r.onLostDisk = map[uint32]bool{}
	for _, link := range r.disks.Links {
		if d := r.disks.DiskOf(link); d != nil && d.Failure() != nil {
			r.onLostDisk[link.GID] = true
		}
	}
	return r.disks.Repair(r.lost, r.segmentName)
}

// segmentName returns where the link to a segment belongs; "" if its log is gone, or its generation unknown.
func (r *Repair) segmentName(gid, id uint32) string {
	folder := segment.Dir(r.Dir.SegmentDir(), gid)
	switch {
	case !r.mayBeLive(gid, folder):
		return ""
	case logindex.Own(id):
		return segment.Path(folder, id)
	case logindex.Pack(id):
		return segment.Path(datadir.PackFolder(folder), id)
	}
	value, _, _ := r.KV.Get(keys.Generation(gid)) // nil does not decode
	g, last, err := index.DecodeGeneration(value)
	if err != nil || id > last || inOtherGeneration(folder, g.Number, id) {
		return ""
	}
	return segment.Path(datadir.GenerationFolder(folder, g.Number), id)
}

// mayBeLive asks Badger about a log. If that has lost it, a deleted log is told by its missing folder,
// unless all folders are lost too.
func (r *Repair) mayBeLive(gid uint32, folder string) bool {
	value, _, _ := r.KV.Get(keys.Registry(gid)) // nil does not decode
	if registration, err := layout.DecodeRegistration(value); err == nil {
		return !registration.Deleted
	}
	if _, err := os.Stat(folder); err == nil || !r.fresh { // Badger never forgets a log, so it is older than this one
		return true
	}
	folders, err := os.ReadDir(r.Dir.SegmentDir())
	return err == nil && len(folders) == 0
}

// inOtherGeneration reports whether a segment has its name in a generation that waits to be deleted.
func inOtherGeneration(folder string, current, id uint32) bool {
	numbers, _ := datadir.GenerationsIn(folder) // the scan reports the error
	return slices.ContainsFunc(numbers, func(number uint32) bool {
		_, err := os.Lstat(segment.Path(datadir.GenerationFolder(folder, number), id))
		return number != current && err == nil
	})
}

// refuseDiverged fails if an older main disk has run on without a data disk, and has given one of that
// disk's gids to another log. A repair would mix the records of the two.
func refuseDiverged(dd *datadir.Dir, found *disks.Salvage) error {
	names := notedNames(dd)
	return found.EachFile(func(disk string, id disks.SegmentID, path string) error {
		if !logindex.Own(id.Number) {
			return nil
		}
		if _, known := names[id.GID]; !known {
			names[id.GID] = nameOnMain(dd, id.GID)
		}
		ours, theirs := names[id.GID], logNameIn(dd, path, id.Number)
		if ours == "" || theirs == "" || ours == theirs {
			return nil
		}
		return fmt.Errorf("nothing was changed: the main directory has run on without the disk %s, and the two no longer fit together: %s is of the log %s, not %s. "+
			"Put back the main directory that last ran with that disk, or unmount the disk to give it up", disk, path, theirs, ours)
	})
}

func nameOnMain(dd *datadir.Dir, gid uint32) string {
	folder := segment.Dir(dd.SegmentDir(), gid)
	ids, _ := segment.List(folder) // there may be none
	if len(ids) == 0 {
		return ""
	}
	return logNameIn(dd, segment.Path(folder, ids[0]), ids[0])
}

// logNameIn returns the name in the first frame of a segment; "" if that cannot be read.
func logNameIn(dd *datadir.Dir, path string, id uint32) (name string) {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return ""
	}
	first := func(f *segment.Frame) error {
		if state, err := layout.DecodeState(f.Meta); f.Kind == segment.State && err == nil {
			name = state.Registration.Name
		}
		return errors.New("one frame is enough")
	}
	_, _, _ = segment.Scan(file, info.Size(), segment.Position{Segment: id}, segment.Decrypting(dd.Cipher, first, func(why error) error { return why }))
	return name
}

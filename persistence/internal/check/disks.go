package check

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
)

// DiskReport is one directory of a Report.
type DiskReport struct {
	Dir      string
	Main     bool
	Offline  string // why it cannot be read; "" if it was
	Segments int    // that it has, or should have
	Bytes    int64  // of those that it has
}

// Missed reports whether the disk is offline, and logs need it.
func (d DiskReport) Missed() bool { return d.Offline != "" && d.Segments > 0 }

// OnlyAbsentDisk returns the disk whose absence is all that is wrong with the store, or "".
func OnlyAbsentDisk(r Report) string { return r.onlyAbsent }

// diskView tells what a check finds in terms of data disks. The check's own store knows of none and reads
// through the links, so a log that lacks one disk is still verified on the others.
type diskView struct {
	*disks.Salvage
	dir      *datadir.Dir
	byPath   map[string]disks.Link
	dangling map[uint32][]disks.Link // by gid
	// objections are what a start would say against the contents of the disks.
	objections []health.Doubt
}

func openDisks(dir *datadir.Dir) (*diskView, error) {
	found, err := dir.Disks.Salvage(durability.LastSequence(dir.Path))
	if err != nil {
		return nil, err
	}
	v := &diskView{Salvage: found, dir: dir, byPath: map[string]disks.Link{}, dangling: map[uint32][]disks.Link{}}
	for _, link := range found.Links {
		if v.byPath[link.Path] = link; link.Dangling() {
			v.dangling[link.GID] = append(v.dangling[link.GID], link)
		}
	}
	return v, nil
}

// weigh makes the decision of a start. A link that this would drop is no damage.
func (v *diskView) weigh(ld *recovery.Loader) (err error) {
	var dead []disks.Link
	v.objections, dead, err = v.Weigh(ld)
	for _, link := range dead {
		v.dangling[link.GID] = slices.DeleteFunc(v.dangling[link.GID], func(other disks.Link) bool { return other == link })
	}
	return err
}

func needs(d *disks.Disk) string { return "needs the disk " + d.Path }

// whyMissing says why the segment called path lacks bytes; "" for one on the main disk.
func (v *diskView) whyMissing(path string) string {
	link, ok := v.byPath[path]
	switch d := v.DiskOf(link); {
	case !ok:
		return ""
	case d == nil:
		return "needs a disk that was removed"
	case d.Failure() != nil:
		return needs(d)
	default:
		return d.File(link.GID, link.Segment) + recovery.SegmentMissing
	}
}

// danglingLosses has a loss for each file that l lacks.
func (v *diskView) danglingLosses(l *index.Log) (losses []health.Doubt) {
	for _, link := range v.dangling[l.GID] {
		losses = append(losses, health.Doubt{Log: l.Name, What: v.whyMissing(link.Path)})
	}
	return losses
}

// describe adds the disks to r, and has its losses name them in the place of links.
func (v *diskView) describe(r *Report) {
	r.Doubts, r.Disks = v.explain(r.Doubts), ListDisks(v.dir)
	for _, defect := range v.Defects {
		r.Doubts = append(r.Doubts, health.Doubt{What: defect})
	}
	if len(r.Doubts) == 0 { // the others say more exactly what is missing
		r.Doubts = v.objections
	}
	for i, d := range r.Disks {
		if !d.Missed() {
			continue
		}
		disk := v.dir.Disks.All()[i]
		r.onlyAbsent = ""
		if !slices.ContainsFunc(r.Doubts, func(d health.Doubt) bool { return d.What != needs(disk) }) && disk.Absent() {
			r.onlyAbsent = d.Dir
		}
		what := fmt.Sprintf("%s on the offline disk %s", plural.Count(d.Segments, "segment"), d.Dir)
		r.Doubts = append(r.Doubts, health.Doubt{What: what})
	}
}

var segmentName = regexp.MustCompile(`segments/[0-9a-f]{8}(/g[0-9a-f]{8}|/packs)?/[0-9a-f]{8}\.seg`)

// explain rewords the losses about links, joins their adjacent ranges, and drops those that add nothing.
func (v *diskView) explain(losses []health.Doubt) (out []health.Doubt) {
	if len(v.Links) == 0 {
		return losses
	}
	said := map[health.Doubt]bool{} // without their offsets
	for _, d := range losses {
		link, linked := v.byPath[filepath.Join(v.dir.Path, segmentName.FindString(d.What))]
		switch disk := v.DiskOf(link); {
		case !linked:
		case strings.HasSuffix(d.What, recovery.SegmentMissing):
			continue // reading the batches has given the exact offsets
		case disk == nil || link.Dangling():
			d.What = v.whyMissing(link.Path)
		default:
			d.What = strings.ReplaceAll(d.What, link.Path, disk.File(link.GID, link.Segment))
		}
		if !said[d] {
			out = appendJoined(out, d)
		}
		said[health.Doubt{Log: d.Log, What: d.What}] = true
	}
	return out
}

// appendJoined extends the last range if d continues it for the same reason.
func appendJoined(losses []health.Doubt, d health.Doubt) []health.Doubt {
	if n := len(losses); n > 0 && d.First < d.Next {
		if last := &losses[n-1]; last.Log == d.Log && last.What == d.What && last.First < last.Next && last.Next == d.First {
			last.Next = d.Next
			return losses
		}
	}
	return append(losses, d)
}

// ListDisks counts the segments on each disk, by its index. It returns nil for a store with one disk.
func ListDisks(dir *datadir.Dir) []DiskReport {
	if !dir.Disks.Several() {
		return nil
	}
	var all []DiskReport
	for _, d := range dir.Disks.All() {
		all = append(all, DiskReport{Dir: d.Path, Main: d.Main()})
		if err := d.Failure(); err != nil {
			all[d.Index].Offline = err.Error()
		}
	}
	dir.Disks.EachSegment(func(path string, d *disks.Disk) {
		all[d.Index].Segments++
		if info, err := os.Stat(path); err == nil {
			all[d.Index].Bytes += info.Size()
		}
	})
	return all
}

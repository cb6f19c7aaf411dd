package disks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// finding is what a listed directory says about itself.
type finding struct {
	path        string
	marker      marker // zero if it has none
	sequence    uint64 // the main disk's last transaction, as its probe has recorded it; 0 if unknown
	dated       bool   // a probe has recorded sequence, which is 0 until the first checkpoint
	hasSegments bool
	err         error
}

// inspect is readFinding for at most hungAfter.
func inspect(path string) finding {
	var f finding
	done := make(chan struct{})
	task.Go(health.StopNode, func() {
		defer close(done)
		f = readFinding(path)
	})
	if !task.WaitAtMost(done, hungAfter) {
		return finding{path: path, err: errHung}
	}
	return f
}

func readFinding(path string) finding {
	f := finding{path: path}
	if err := storedir.ReadLine(filepath.Join(path, storedir.DiskMarker), &f.marker); !errors.Is(err, fs.ErrNotExist) {
		f.err = err
	}
	if _, err := os.Stat(filepath.Join(path, "witness")); err == nil {
		f.err = errors.New("it is the main directory of a store")
	}
	f.dated = storedir.ReadLine(filepath.Join(path, lockName), &f.sequence) == nil
	if folder, err := os.Open(filepath.Join(path, dataFolder)); err == nil { // a probe reports the error
		names, _ := folder.Readdirnames(1)
		f.hasSegments = len(names) > 0
		_ = folder.Close()
	}
	return f
}

// sizes are those of the segment files on one disk.
type sizes map[SegmentID]int64

// listFiles returns the segments on a data disk.
func (d *Disk) listFiles() (sizes, error) {
	files := sizes{}
	err := walk(d.folder(), func(path string, entry fs.DirEntry) error {
		var id SegmentID
		// The comparison leaves out what a copy has not finished, such as NAME.part.
		if _, err := fmt.Sscanf(entry.Name(), "%08x-%08x.seg", &id.GID, &id.Number); err != nil || entry.Name() != fileName(id.GID, id.Number) {
			return nil
		}
		return files.add(id, path)
	})
	return files, err
}

func (s sizes) add(id SegmentID, path string) error {
	info, err := os.Stat(path)
	if err == nil {
		s[id] = info.Size()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// listMain returns the name of each segment, and the sizes of those that are on the main disk.
func (s *Set) listMain() (names map[SegmentID]Link, files sizes, err error) {
	names, files = map[SegmentID]Link{}, sizes{}
	root := filepath.Join(s.Main, "segments")
	var visit func(path string, entry fs.DirEntry) error
	visit = func(path string, entry fs.DirEntry) error {
		if entry.Type() == fs.ModeSymlink && filepath.Ext(path) == "" { // an operator has moved a folder
			return walk(path+"/", visit)
		}
		var id SegmentID
		_, noLog := fmt.Sscanf(path[len(root):], "/%08x/", &id.GID)
		_, noSegment := fmt.Sscanf(entry.Name(), "%08x.seg", &id.Number)
		if noLog != nil || noSegment != nil || filepath.Ext(path) != ".seg" {
			return nil
		}
		if entry.Type() == fs.ModeSymlink {
			if link, ok := readLink(path); ok {
				names[id] = link
				return nil
			}
		}
		names[id] = Link{Path: path, GID: id.GID, Segment: id.Number}
		return files.add(id, path)
	}
	err = walk(root, visit)
	return names, files, err
}

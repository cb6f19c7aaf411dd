package repair

import (
	"errors"
	"fmt"
	"os"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/segment"
)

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

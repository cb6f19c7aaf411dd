package disks

import (
	"slices"
)

// Release da169a4f recorded neither a transaction nor an owner on a data disk. No migration can supply
// them, since they must be known before the store is opened: finding.dated is false, and marker.Owner empty.

// weighUndated checks the disks that have recorded no transaction. A pack or a
// generation that follows all those of its log may be the only sign that the main disk is older.
func (d *decision) weighUndated(e evidence) {
	for _, f := range e.found {
		if f.dated || f.marker.Registry != e.registry.ID {
			continue
		}
		newer := func(file Link) bool {
			id := SegmentID{file.GID, file.Segment}
			return file.Disk == f.marker.Number && e.contents.files[file.Disk][id] > 0 && e.contents.followsItsKind(id)
		}
		if slices.ContainsFunc(d.deadFiles, newer) {
			d.refusal = append(d.refusal, olderMain(f.path))
		}
	}
}

// followsItsKind reports whether id is a pack or a generation of a live log that names neither it nor a later one.
func (c *contents) followsItsKind(id SegmentID) bool {
	log, live := c.Logs[id.GID]
	if !live || id.Number < log.TailEnd {
		return false
	}
	for other := range c.names {
		if other.GID == id.GID && other.Number >= id.Number && other.isGeneration() == id.isGeneration() {
			return false
		}
	}
	return true
}

package disks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// SegmentID names a segment of a log, whichever disk has it.
type SegmentID struct{ GID, Number uint32 }

func (id SegmentID) compare(other SegmentID) int {
	return cmp.Or(cmp.Compare(id.GID, other.GID), cmp.Compare(id.Number, other.Number))
}

// isGeneration goes by logindex.GenerationSegments, whose package imports this one.
func (id SegmentID) isGeneration() bool { return id.Number >= 0x8000_0000 }

// Needs is what the main disk's index says of the segments.
type Needs struct {
	NextGID uint32              // a log below it that is not in Logs was deleted
	Logs    map[uint32]LogNeeds // by gid
}

// LogNeeds is what one log needs to serve all that it has acknowledged.
type LogNeeds struct {
	Bytes map[SegmentID]int64 // how long each file must be
	// A replay reads the segments from Tail up to TailEnd, if they exist.
	Tail, TailEnd uint32
	// Unknown says that Bytes may lack some segments, or that the log is changing.
	Unknown bool
}

func (l LogNeeds) replays(id SegmentID) bool { return l.Tail <= id.Number && id.Number < l.TailEnd }

// evidence is all that is known of the disks. A start decides before it opens Badger, and again with
// the contents. So does a running node before it takes a disk back.
type evidence struct {
	registry registry
	owner    string // see Env.Owner
	sequence uint64 // of the main disk's checkpoint; UnknownSequence if that is lost
	found    []finding
	contents *contents
}

// contents are the segments that are needed, and those that there are.
type contents struct {
	Needs
	names map[SegmentID]Link // Disk is 0 for a file on the main disk
	files map[uint32]sizes   // by number, for each disk that could be listed
}

// decision is what may be done with the disks. The invariants:
//
//   - A disk that lacks bytes, or is older than another, is not used, and so stays as it is. For the
//     main disk that is a refusal, and then no disk is used.
//   - A file or link is dead only if its log was deleted, or is whole without it.
type decision struct {
	listed   []matched
	unlisted []entry
	refusal  []health.Doubt

	incomplete           map[uint32]error // data disks, by number
	deadFiles, deadLinks []Link
}

func decide(e evidence) (d decision) {
	d.listed, d.unlisted = match(e.registry, e.found)
	for _, f := range e.found {
		if e.isNewer(f) {
			d.refusal = append(d.refusal, olderMain(f.path))
		}
	}
	if len(d.refusal) == 0 && e.contents != nil {
		d.weigh(e.contents, e.registry)
		d.weighUndated(e)
	}
	if len(d.refusal) > 0 {
		d.deadFiles, d.deadLinks = nil, nil
	}
	return d
}

// isNewer reports whether a data disk has seen transactions that the main disk lacks.
func (e evidence) isNewer(f finding) bool {
	if e.registry.ID == "" { // the list is saved before any disk is marked
		return e.owner != "" && f.marker.Owner == e.owner
	}
	if f.marker.Registry != e.registry.ID {
		return false
	}
	known, _ := e.registry.find(f.marker.Number)
	return f.sequence > cmp.Or(known.AbsentSince, e.sequence)
}

// olderMain has the next step, since a check and a start say the same.
func olderMain(disk string) health.Doubt {
	return health.Doubt{What: "the main directory is older than the data disk " + disk +
		": put back the main directory that last ran with that disk, or copy all of it again; repair this one only if that is lost"}
}

// weigh compares what the logs need with what the disks have.
func (d *decision) weigh(c *contents, r registry) {
	lacking, whole := map[uint32][]SegmentID{}, map[uint32]bool{}
	for gid, log := range c.Logs {
		whole[gid] = !log.Unknown
	}
	c.eachNeed(func(gid uint32, id SegmentID, bytes int64) {
		disk := c.names[id].Disk
		if _, known := r.find(disk); !known {
			disk = 0 // the name is wrong
		}
		files, listed := c.files[disk]
		size, found := files[id]
		if found && size >= bytes {
			return
		}
		whole[gid] = false
		if listed {
			lacking[disk] = append(lacking[disk], id)
		}
	})
	d.incomplete = map[uint32]error{}
	for disk, ids := range lacking {
		slices.SortFunc(ids, SegmentID.compare)
		ids = slices.Compact(ids)
		what := fmt.Sprintf("incomplete: it lacks all or part of %s, such as ", plural.Count(len(ids), "segment"))
		if disk == 0 {
			what += fmt.Sprintf("%08x.seg in segments/%08x", ids[0].Number, ids[0].GID)
			d.refusal = append(d.refusal, health.Doubt{What: "the main directory is " + what + "; finish the copy, or put the original back"})
			continue
		}
		d.incomplete[disk] = fmt.Errorf("it is %s%s. Stop the node, and finish the copy or put the original back; if there is none, run sluice check",
			what, fileName(ids[0].GID, ids[0].Number))
	}
	d.weighFiles(c, r, whole)
	d.weighLinks(c, r, whole)
}

// eachNeed calls fn for each segment that the log gid needs, with the size that it must have.
func (c *contents) eachNeed(fn func(gid uint32, id SegmentID, bytes int64)) {
	for gid, log := range c.Logs {
		for id, bytes := range log.Bytes {
			fn(gid, id, bytes)
		}
	}
	for id := range c.names {
		if c.Logs[id.GID].replays(id) {
			fn(id.GID, id, 0)
		}
	}
}

// weighFiles classifies the files that no link leads to. A crash leaves those of an interrupted creation,
// move or deletion, and a disk that was offline has all that was deleted meanwhile.
func (d *decision) weighFiles(c *contents, r registry, whole map[uint32]bool) {
	for _, disk := range r.Disks {
		newer := false
		for _, id := range slices.SortedFunc(maps.Keys(c.files[disk.Number]), SegmentID.compare) {
			size := c.files[disk.Number][id]
			name, named := c.names[id]
			log, live := c.Logs[id.GID]
			switch {
			case named && name.Disk == disk.Number:
			case size > 0 && (id.GID >= c.NextGID || !named && log.replays(id)): // its link was durable before its first byte
				newer = true
			case d.incomplete[disk.Number] != nil:
			case !live, whole[id.GID] && (!named || size <= c.files[name.Disk][id]):
				d.deadFiles = append(d.deadFiles, Link{Disk: disk.Number, GID: id.GID, Segment: id.Number})
			}
		}
		if newer {
			d.refusal = append(d.refusal, olderMain(disk.Path))
		}
	}
}

// weighLinks finds the links that lead nowhere, and that nothing needs. A copy in two passes leaves them.
func (d *decision) weighLinks(c *contents, r registry, whole map[uint32]bool) {
	for id, link := range c.names {
		_, known := r.find(link.Disk)
		files, listed := c.files[link.Disk]
		if _, found := files[id]; whole[id.GID] && !found && (listed || !known) {
			d.deadLinks = append(d.deadLinks, link)
		}
	}
}

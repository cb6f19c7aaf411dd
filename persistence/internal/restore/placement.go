package restore

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
)

// placer chooses the disks of restored segments. A backup states no sizes, so it estimates them from
// the index, which comes before the first segment. With one disk it keeps nothing.
type placer struct {
	dir       *datadir.Dir
	logs      map[uint32]*disks.Placement // those that may leave the main disk
	live      map[segmentID]byteRange
	planned   bool
	mainBytes int64 // of the segments that must go to the main disk, and have not come yet
}

type segmentID struct{ gid, number uint32 }

// byteRange is the part of a segment that the index refers to.
type byteRange struct{ from, to int64 }

func (r byteRange) size() int64 { return r.to - r.from }

func newPlacer(dir *datadir.Dir) *placer {
	return &placer{dir: dir, logs: map[uint32]*disks.Placement{}, live: map[segmentID]byteRange{}}
}

// note reads keys of the backup. Restore.Finish reports those that are corrupt.
func (p *placer) note(page []layout.KV) {
	if !p.dir.Disks.Several() {
		return
	}
	for _, kv := range page {
		if gid, ok := bytes.CutPrefix(kv.Key, keys.PrefixLogs); ok && len(gid) == 4 {
			p.noteLog(binary.BigEndian.Uint32(gid), kv.Value)
		} else if keys.IsIndex(kv.Key) {
			p.noteIndex(kv)
		}
	}
}

func (p *placer) noteLog(gid uint32, registration []byte) {
	r, err := layout.DecodeRegistration(registration)
	if err == nil && !r.Deleted && layout.IsRaft(gid, r.State) && !slices.Contains(p.dir.MainDiskLogs, r.Name) {
		p.logs[gid] = p.dir.Disks.Place(gid)
	}
}

func (p *placer) noteIndex(kv layout.KV) {
	value, _ := layout.DecodeValue(kv.Key, kv.Value)
	for _, e := range value.Extents {
		id := segmentID{binary.BigEndian.Uint32(kv.Key[1:]), e.Segment}
		if logindex.Shared(e.Segment) {
			id.gid = sharedlog.GID
		}
		known, ok := p.live[id]
		if !ok {
			known.from = e.From
		}
		p.live[id] = byteRange{min(known.from, e.From), max(known.to, e.To)}
	}
}

// plan gives each log its disk, once.
func (p *placer) plan() error {
	if p.planned {
		return nil
	}
	p.planned = true
	sizes := map[uint32]int64{}
	for gid := range p.logs {
		sizes[gid] = 0
	}
	for id, live := range p.live {
		if p.logs[id.gid] != nil {
			sizes[id.gid] += live.size()
		} else {
			p.mainBytes += live.size()
		}
	}
	return p.dir.Disks.Spread(sizes, p.mainBytes)
}

// place returns what creates the segment that comes next; nil for one that stays on the main disk.
func (p *placer) place(id segmentID) (*disks.Placement, error) {
	if err := p.plan(); err != nil {
		return nil, err
	}
	if log := p.logs[id.gid]; log != nil {
		return log, log.FindRoom(p.live[id].size(), p.mainBytes)
	}
	p.mainBytes -= p.live[id].size()
	return nil, nil
}

// saveHomes has each log continue on the disk that it was restored to.
func (p *placer) saveHomes(set func(...layout.KV) error) error {
	if err := p.plan(); err != nil {
		return err
	}
	var homes []layout.KV
	for gid, log := range p.logs {
		homes = append(homes, layout.KV{Key: keys.Home(gid), Value: log.Unsaved()})
	}
	return set(homes...)
}

// roomBesideMain returns the room of the data disks. Directories on one volume count once.
func (p *placer) roomBesideMain() (room int64) {
	counted := map[uint64]bool{}
	for _, d := range p.dir.Disks.Status() {
		if !d.Main && !counted[d.Device] {
			room += d.Room
		}
		counted[d.Device] = true
	}
	return room
}

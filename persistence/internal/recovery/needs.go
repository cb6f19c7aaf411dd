package recovery

import (
	"os"

	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Needs implements disks.Index.
func (ld *Loader) Needs(wanted func(gid uint32) bool) (disks.Needs, error) {
	needs := disks.Needs{NextGID: ld.Catalogue.NextGID(), Logs: map[uint32]disks.LogNeeds{}}
	for _, l := range ld.Catalogue.Indexes() {
		needs.Logs[l.GID] = disks.LogNeeds{Unknown: true}
		if !wanted(l.GID) {
			continue
		}
		log, err := needsOf(l)
		if l.IsDeleted() { // its links may be gone already
			continue
		}
		if err != nil {
			return needs, err
		}
		needs.Logs[l.GID] = log
	}
	return needs, nil
}

// needsOf leaves it to Examine and Replay to report damage to the index.
func needsOf(l *index.Log) (disks.LogNeeds, error) {
	needs := disks.LogNeeds{Bytes: map[disks.SegmentID]int64{}}
	need := func(segment uint32, bytes int64) {
		id := disks.SegmentID{GID: l.GID, Number: segment}
		if logindex.Shared(segment) {
			id.GID = sharedlog.GID
		}
		needs.Bytes[id] = max(needs.Bytes[id], bytes)
	}
	pos, err := l.KV.Position(l.GID)
	if err != nil {
		return disks.LogNeeds{Unknown: true}, nil
	}
	needs.Tail, needs.TailEnd = pos.Segment, logindex.PackSegments
	if pos.Segment != 0 {
		need(pos.Segment, pos.Offset)
	}
	err = PastDamage(l, func(from record.Offset) error {
		return l.ScanValues(from, func(x layout.IndexValue, from record.Offset) error {
			for _, e := range x.Extents {
				if e.Last >= from {
					need(e.Segment, e.To)
				}
			}
			return nil
		})
	}, func(health.Doubt) { needs.Unknown = true })
	return needs, err
}

// Drop implements disks.Index.
func (ld *Loader) Drop(link disks.Link) error {
	l := ld.Catalogue.Index(link.GID)
	if l == nil {
		return nil // it goes with its log
	}
	if segs := l.SegsOf(link.Segment); segs.Path(link.Segment) == link.Path {
		return segs.Delete(link.Segment)
	}
	return os.RemoveAll(link.Path) // of a generation that does not count
}

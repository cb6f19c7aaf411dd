package copyback

import (
	"context"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
)

// searchRecords is how many of a group's next records are looked for at the source, where
// compaction may have removed the first ones.
const searchRecords = 4096

// Track tells the local offsets of all groups. The checkpoints keep those cheap to translate.
func (c *Copier) Track(groups map[partition.ID][]int64) {
	for _, p := range c.partitions {
		p.groups = slices.Compact(slices.Sorted(slices.Values(groups[p.ID])))
		p.tracked = true
	}
}

// Translate returns the source's offset for each tracked one. It is never beyond the copied
// records, nor beyond one that the group has yet to read. Failing partitions are left out.
func (c *Copier) Translate(ctx context.Context) (translated map[At]int64, failed map[partition.ID]error) {
	translated, failed = map[At]int64{}, map[partition.ID]error{}
	var mu sync.Mutex
	_ = task.Each(c.those(func(p *partitionCopy) bool { return p.resumed }), scansAtOnce, func(_ int, p *partitionCopy) error {
		for _, offset := range p.groups {
			found, err := p.translate(ctx, offset)
			mu.Lock()
			if err == nil {
				translated[At{p.ID, offset}] = found
			} else {
				failed[p.ID] = err
			}
			mu.Unlock()
		}
		p.prune(p.groups)
		return nil
	})
	return translated, failed
}

// Floor returns an offset of the source before which there is no copy of a record from at on. It reads nothing.
func (c *Copier) Floor(at At) int64 {
	p := c.byID[at.ID]
	if p == nil || !p.resumed {
		return 0
	}
	offset, _ := p.lookUp(at.Offset)
	return offset
}

// lookUp translates an offset by the points alone. Unless that is exact, it returns the point before.
func (c *checkpoint) lookUp(offset int64) (source int64, exact bool) {
	i := c.floor(offset)
	if i < 0 {
		return offset, true
	}
	before := c.Points[i]
	switch {
	case before.Local == offset || i == len(c.Points)-1:
		return before.Source, true
	case linear(before, c.Points[i+1]):
		return before.Source + offset - before.Local, true
	}
	return before.Source, before.Source == c.Points[i+1].Source
}

func (p *partitionCopy) translate(ctx context.Context, offset int64) (int64, error) {
	if source, exact := p.lookUp(offset); exact {
		return source, nil
	}
	i := p.floor(offset)
	source, exact, err := p.count(ctx, p.Points[i], p.Points[i+1], offset)
	if err == nil && !exact {
		source, err = p.search(ctx, offset, source, p.Points[i+1])
	}
	if err != nil {
		return 0, err
	}
	p.Points[i+1].Mixed = !exact // nobody may count from a point that was searched for
	p.Points = slices.Insert(p.Points, i+1, point{offset, source, !exact})
	p.wantsSave = true
	return source, nil
}

// count translates an offset by the records between it and a point. Where some are gone, it
// returns a lower bound.
func (p *partitionCopy) count(ctx context.Context, before, after point, offset int64) (source int64, exact bool, err error) {
	if after.Mixed {
		return before.Source, false, nil
	}
	read := p.scanLocal(before.Local, offset)
	least := min(before.Source+read.count(ctx), after.Source)
	if read.err != nil || read.complete() {
		return least, true, read.err
	}
	if !p.Compacted {
		unread := p.scanLocal(offset, after.Local)
		if left := unread.count(ctx); unread.err != nil || unread.complete() {
			return max(least, after.Source-left), true, unread.err
		}
	}
	return max(least, after.Source-(after.Local-offset)), false, nil // no more records follow than offsets
}

// search finds the first copy, from the offset least on, of the records between offset and a point.
func (p *partitionCopy) search(ctx context.Context, offset, least int64, after point) (int64, error) {
	unread := p.scanLocal(offset, after.Local)
	upcoming := unread.first(ctx, searchRecords)
	if unread.err != nil || unread.deleted { // the source may have what the group has missed here
		return least, unread.err
	}
	if len(upcoming) == 0 {
		return after.Source, nil
	}
	byContent := map[uint64][]fingerprint{}
	for _, f := range upcoming {
		byContent[f.content] = append(byContent[f.content], f)
	}
	source := p.scanSource(least, after.Source, Uncommitted)
	for e := range source.records(ctx) {
		if f := e.fingerprint(); slices.ContainsFunc(byContent[f.content], f.isCopyOf) {
			return e.offset(), nil
		}
	}
	if len(upcoming) < searchRecords { // the source has removed them all
		return after.Source, source.err
	}
	return least, source.err
}

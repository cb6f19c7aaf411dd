package persistence

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// drain moves the live batches out of the shared segments that there are now, as far as space allows.
// It then deletes those that nothing needs, whatever has failed.
func (p *packer) drain() error {
	p.draining.Lock()
	defer p.draining.Unlock()
	var segments []segment.Info
	if err := p.queue.checkpoint(func() { segments = p.dir.shared.Roll() }); err != nil || len(segments) == 0 {
		return err
	}
	through := p.space.backlog(p.dir.shared).Through(segments, p.drained)
	logs := slices.DeleteFunc(p.logs.sortedLogs(), func(l *Log) bool { return l.head.shared.Load() < segments[0].ID })
	failed := inParallel(logs, drainWorkers, func(l *Log) error {
		j := newPackJob(l)
		j.to, j.evict = l.Next(), func(id uint32) bool { return logindex.Shared(id) && id <= through }
		_, err := p.pack(j, -1)
		return err
	})
	if failed == nil {
		p.drained = through
	}
	needed := map[uint32]bool{}
	for _, l := range logs {
		if isClosed(p.quit) {
			return ErrClosed
		}
		if err := l.headNeeds(needed); err != nil {
			return cmp.Or(failed, err)
		}
	}
	p.tender.one.Lock() // a backup links the segments under it
	defer p.tender.one.Unlock()
	return cmp.Or(p.dir.shared.Release(slices.DeleteFunc(segments, func(s segment.Info) bool { return needed[s.ID] })), failed)
}

// headNeeds adds the shared segments in which l has live batches.
func (l *Log) headNeeds(segments map[uint32]bool) error {
	l.editor.mu.Lock()
	defer l.editor.mu.Unlock()
	for {
		edit := l.beginEdit()
		live, cursor, err := l.packedTo()
		if err == nil {
			err = l.scanValues(cursor, func(x indexValue, _ record.Offset) error {
				for _, e := range x.Extents {
					if logindex.Shared(e.Segment) && e.Last >= live {
						segments[e.Segment] = true
					}
				}
				return nil
			})
		}
		if l.removed() {
			return nil
		}
		if !edit.disturbed() {
			return err
		}
	}
}

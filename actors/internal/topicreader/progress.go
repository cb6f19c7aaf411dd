package topicreader

import (
	"sync"

	"github.com/sluicehq/sluice/internal/lineage"
)

// progress is how far each partition is read, delivered and committed.
type progress struct {
	mu         sync.Mutex
	partitions map[int32]*offsets
}

// offsets of one partition, each the next one to handle: committed ≤ delivered ≤ read.
type offsets struct {
	committed int64
	delivered int64
	read      int64 // beyond delivered lie only transaction markers, aborted records and gaps
	end       int64
	gap       gap // the latest that was read across

	markersFrom, markersTo int64  // the latest run of consecutive transaction markers
	partitionID            string // kept here, as the journal is locked throughout a commit
}

// gap is the offsets from from to before to, which a restore or a failover has skipped.
type gap struct{ from, to int64 }

// gapMin allows for a position that lies inside the gap.
const gapMin = lineage.OffsetGapMin / 2

// pass notes that the offsets from read to before next have no records.
func (o *offsets) pass(next int64) {
	switch {
	case o.gap.to > 0 && o.gap.to == o.read:
		o.gap.to = next
	case next-o.read >= gapMin:
		o.gap = gap{o.read, next}
	}
	o.read = next
}

// passMarker notes a transaction marker.
func (o *offsets) passMarker(offset int64) {
	o.markersFrom, o.markersTo = offset-o.markersBefore(offset), offset+1
	o.pass(offset + 1)
}

func (o *offsets) markersBefore(offset int64) int64 {
	if offset != o.markersTo {
		return 0
	}
	return o.markersTo - o.markersFrom
}

func (o *offsets) lag() int64 {
	return max(o.end, o.read) - o.done() - max(0, o.gap.to-max(o.gap.from, o.done()))
}

// done is the offset before which nothing is left to do.
func (o *offsets) done() int64 {
	if o.committed == o.delivered {
		return o.read
	}
	return o.committed
}

// add tracks further partitions.
func (p *progress) add(start Position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.partitions == nil {
		p.partitions = map[int32]*offsets{}
	}
	for partition, at := range start {
		p.partitions[partition] = &offsets{committed: at, delivered: at, read: at, end: at}
	}
}

func (p *progress) change(partition int32, change func(*offsets)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o := p.partitions[partition]; o != nil {
		change(o)
	}
}

func (p *progress) position(of func(*offsets) int64) Position {
	p.mu.Lock()
	defer p.mu.Unlock()
	position := make(Position, len(p.partitions))
	for partition, o := range p.partitions {
		position[partition] = of(o)
	}
	return position
}

// commit notes a committed position, which may be nil, and returns the lag.
func (p *progress) commit(position Position) (lag int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for partition, o := range p.partitions {
		o.committed = max(o.committed, position[partition])
		lag += o.lag()
	}
	return lag
}

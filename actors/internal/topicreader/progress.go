package topicreader

import (
	"sync"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/internal/topic/scaling"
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
	gap       gap   // the latest that was read across
	epoch     int32 // the leader epoch of the last record read; -1: unknown

	markersFrom, markersTo int64  // the latest run of consecutive transaction markers
	partitionID            string // kept here, as the journal is locked throughout a commit

	starts         []epochStart // of the delivered records that are not committed
	deliveredEpoch int32        // that of the last one, if hasDelivered
	hasDelivered   bool

	fetched bool         // it is admitted, which sets last, copied and skip
	last    lastRecord   // that was delivered
	marked  []lastRecord // before the positions that may yet be committed
	copied  int64        // the topiccopy.Copy that the offsets are of
	skip    gap          // records that were delivered from an earlier copy

	gapsAhead   offsetgap.List      // as the leader has told
	incarnation scaling.Incarnation // when fetching began
}

// gap is the offsets from from to before to, which a restore or a failover has skipped.
type gap struct{ from, to int64 }

// gapMin tells the gap of an unclean election, which skips no epochs. It allows for a position inside it.
const gapMin = lineage.WideGapMin / 2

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

// enter notes the leader epoch of the next record or marker. A jump shows a restore or a failover,
// however few offsets that has skipped.
func (o *offsets) enter(offset int64, epoch int32) {
	if epoch < 0 {
		return
	}
	inGap := o.gap.to > 0 && o.gap.to == o.read
	if !inGap && lineage.Branched(o.epoch, epoch) && (o.epoch >= 0 || offset > o.read) {
		o.gap, o.read = gap{o.read, offset}, offset
	}
	o.epoch = epoch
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
	return o.gapsAhead.With(offsetgap.Gap{From: o.gap.from, To: o.gap.to}).Count(o.done(), max(o.end, o.read))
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
		p.partitions[partition] = &offsets{committed: at, delivered: at, read: at, end: at, epoch: -1}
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
		o.starts = o.starts[len(startsBefore(o.starts, o.committed)):]
		o.marked = o.marked[o.markedBefore(o.committed):]
		lag += o.lag()
	}
	return lag
}

package topicreader

import "sync"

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
		p.partitions[partition] = &offsets{at, at, at, at}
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
		lag += max(o.end, o.read) - o.done()
	}
	return lag
}

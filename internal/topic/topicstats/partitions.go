package topicstats

import "sync/atomic"

// Traffic is the bytes that were written to and read from a partition while this node led it.
type Traffic struct{ In, Out int64 }

type partitionCounters struct{ in, out atomic.Int64 }

// AddBytesIn adds to BytesIn, and to the Traffic of a partition, which must exist unless n is 0.
func (t *Topic) AddBytesIn(partition int32, n int) {
	if t != nil && n != 0 {
		t.Add(BytesIn, n)
		t.partition(int(partition)).in.Add(int64(n))
	}
}

// AddBytesOut is AddBytesIn for BytesOut.
func (t *Topic) AddBytesOut(partition int32, n int) {
	if t != nil && n != 0 {
		t.Add(BytesOut, n)
		t.partition(int(partition)).out.Add(int64(n))
	}
}

// Traffic returns the counters of a partition.
func (t *Topic) Traffic(partition int32) Traffic {
	if t == nil {
		return Traffic{}
	}
	list := t.partitions.Load()
	if list == nil || int(partition) >= len(*list) {
		return Traffic{}
	}
	counters := (*list)[partition]
	return Traffic{counters.in.Load(), counters.out.Load()}
}

func (t *Topic) partition(index int) *partitionCounters {
	for {
		list := t.partitions.Load()
		if list != nil && index < len(*list) {
			return (*list)[index]
		}
		grown := make([]*partitionCounters, 0, 2*index+1)
		if list != nil {
			grown = append(grown, *list...)
		}
		for len(grown) < cap(grown) {
			grown = append(grown, new(partitionCounters))
		}
		t.partitions.CompareAndSwap(list, &grown)
	}
}

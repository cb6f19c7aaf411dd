package tierstore

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// loadedObject is an object in memory, from which another can be built. Its Extent has the offsets and
// times of the batches, and otherwise describes the object that they came from.
type loadedObject struct {
	Extent
	batches []record.Batch
	aborted []Aborted // by marker
}

// loadObject downloads and verifies a whole object with one request.
func (f files) loadObject(ctx context.Context, o Extent) (loadedObject, error) {
	got, err := f.getObject(ctx, o)
	if err != nil {
		return loadedObject{}, f.asDamage(ctx, o, err)
	}
	defer record.PutBuffer(got.batches)
	data := slices.Clone(got.batches) // a pooled buffer may be much larger
	return loadedObject{Extent: o, batches: slices.Collect(data.all), aborted: got.aborted}, nil
}

// loadLocal reads o from the local log, if that has it intact. It refuses transactional batches: an
// eviction meanwhile would take their outcomes with it.
func (s snapshot) loadLocal(o Extent) (_ loadedObject, ok bool) {
	if o.First < s.leader.LocalStart {
		return loadedObject{}, false
	}
	data, err := s.log.Read(o.First, o.End, int(o.Bytes), make([]byte, 0, o.Bytes))
	if err != nil {
		return loadedObject{}, false
	}
	local := loadedObject{Extent: o, batches: slices.Collect(batches(data).all)}
	unusable := func(b record.Batch) bool { return b.Validate() != nil || b.Transactional() }
	return local, !slices.ContainsFunc(local.batches, unusable) && local.clip(o.First, o.End).Span == o.Span
}

// join returns consecutive objects as one.
func join(parts []loadedObject) loadedObject {
	all := loadedObject{Extent: parts[0].Extent}
	listed := map[record.Offset]bool{} // markers
	for i, part := range parts {
		if i > 0 {
			all.Extent = all.joined(part.Extent)
		}
		all.batches = append(all.batches, part.batches...)
		for _, a := range part.aborted {
			if i > 0 { // the objects before it decide about their own records
				a.First = max(a.First, part.First)
			}
			if !listed[a.Last] {
				listed[a.Last] = true
				all.aborted = append(all.aborted, a)
			}
		}
	}
	slices.SortFunc(all.aborted, func(a, b Aborted) int { return cmp.Compare(a.Last, b.Last) })
	return all
}

// clip returns the batches that end in (from, to]. They keep the age of the whole.
func (c loadedObject) clip(from, to record.Offset) loadedObject {
	c.Span = Span{First: max(from, c.First), MaxTime: -1}
	c.End = c.First
	c.batches = c.between(from, to)
	for _, b := range c.batches {
		c.add(Span{End: b.LastOffset() + 1, Bytes: int64(len(b)), MaxTime: b.MaxTimestamp()})
	}
	c.aborted = c.Aborted(c.First, c.End)
	return c
}

func (c loadedObject) between(from, to record.Offset) []record.Batch {
	byLast := func(b record.Batch, o record.Offset) int { return cmp.Compare(b.LastOffset(), o) }
	first, _ := slices.BinarySearchFunc(c.batches, from, byLast)
	end, _ := slices.BinarySearchFunc(c.batches, to, byLast)
	return c.batches[first:max(first, end)]
}

// Read implements batchSource.
func (c loadedObject) Read(from, to record.Offset, limit int, buf []byte) ([]byte, error) {
	for i, b := range c.between(from, to) {
		limit -= len(b)
		if i > 0 && limit < 0 {
			break
		}
		buf = append(buf, b...)
	}
	return buf, nil
}

// Aborted implements batchSource.
func (c loadedObject) Aborted(from, to record.Offset) []Aborted {
	return appendAborted(nil, c.aborted, from, to)
}

// rewrite stores c as a new object. It reads the footer back, as no disk has those records.
func (s snapshot) rewrite(c loadedObject) (Extent, error) {
	buf := record.GetBuffer(int(c.Bytes + c.Bytes/16))
	defer record.PutBuffer(buf)
	d, err := s.buildObject(buf, s.newID(s.leader.Term), c, c.First, c.End, math.MaxInt64, &Manifest{Last: new(BatchID)})
	if err != nil {
		return Extent{}, err
	}
	d.Age, d.Stored, d.Delay, d.Level = c.Age, c.Stored, c.Delay, c.Level
	o, err := s.storeObject(s.ctx, d, nil)
	if err == nil {
		_, err = s.getFooter(s.ctx, o)
	}
	if err != nil {
		return o, fmt.Errorf("rewrite offsets %d to %d: %w", o.First, o.End-1, err)
	}
	return o, nil
}

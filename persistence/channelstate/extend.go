package channelstate

import "slices"

// Extend adds up to limit of the next records to l, which Take has just returned, and reports
// whether there were any. l keeps its ascending order and its one epoch, and still ends
// with a Large chunk.
func (q *Queue) Extend(l *Lease, limit int) bool {
	if limit <= 0 || l.Chunks[len(l.Chunks)-1].Large {
		return false
	}
	var next *Lease
	switch {
	case len(q.back) == 0 && q.epoch == l.Epoch:
		next = q.takeReady(limit)
	case len(q.back) > 0 && q.back[0].Epoch == l.Epoch && q.back[0].Chunks[0].Base >= l.End():
		next = q.takeBack(limit)
	}
	if next == nil {
		return false
	}
	l.Chunks = slices.Concat(l.Chunks, next.Chunks) // an earlier holder may still read the old ones
	q.readyN -= next.Len()
	return true
}

package consumer

import (
	"sync"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
)

// A response begins with its length, so its client waits until all of it is read. A fetch that
// copies from several partitions therefore reads readHelpers of them at a time.
const readHelpers = 2

// worthHelpers decides from the bytes that a fetch has copied, and the bytes and partitions that it
// has left. A fetch that is short of memory has few bytes left, and so takes no more buffers.
func worthHelpers(copied, left, partitions int) bool {
	return copied >= 256<<10 && left >= 2*readHelpers*bufferMax && partitions >= 2*readHelpers
}

// wantQueue hands out wants in order, each with all of its MaxBytes. So it gets what it would get
// in a sequential read, and left is never exceeded.
type wantQueue struct {
	mu         sync.Mutex
	wants      []Want
	next, left int
}

// take releases the unused bytes of the caller's previous want, and returns the next if it fits.
func (q *wantQueue) take(unused int) (i, bytes int, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.left += unused
	if q.next == len(q.wants) || q.wants[q.next].MaxBytes > q.left {
		return 0, 0, false
	}
	i, bytes = q.next, max(q.wants[q.next].MaxBytes, 0)
	q.next, q.left = i+1, q.left-bytes
	return i, bytes, true
}

// readInParallel continues a Read that has found records, until a want's MaxBytes are more than is
// left of limit. It returns how many wants it has read, and their bytes.
func (f *Fetch) readInParallel(wants []Want, results []Result, limit int) (n, bytes int) {
	q := wantQueue{wants: wants, left: limit}
	var running task.Group
	for range readHelpers {
		h := &Fetch{o: f.o, found: true}
		if f.files != nil {
			h.files = new(persistence.FileBatches)
		}
		f.helpers = append(f.helpers, h)
		running.Start(func() { h.readQueue(&q, results) })
	}
	running.Wait()
	return q.next, limit - q.left
}

func (f *Fetch) readQueue(q *wantQueue, results []Result) {
	i, bytes, ok := q.take(0)
	for ok {
		f.one(&q.wants[i], &results[i], bytes)
		i, bytes, ok = q.take(bytes - results[i].Size())
	}
	f.freeUnusedBuffer()
}

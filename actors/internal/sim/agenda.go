package sim

import "container/heap"

// Agenda is what is to happen. Of what is due at the same time comes first what was
// added first. The zero value is empty.
type Agenda struct {
	events events
	count  uint64
}

// Add has something done at a time.
func (a *Agenda) Add(at int64, do func()) {
	a.count++
	heap.Push(&a.events, event{at, a.count, do})
}

// Next takes out what comes next, if that is no later than end.
func (a *Agenda) Next(end int64) (at int64, do func(), ok bool) {
	if len(a.events) == 0 || a.events[0].at > end {
		return 0, nil, false
	}
	e := heap.Pop(&a.events).(event)
	return e.at, e.do, true
}

// Count is how much was ever added.
func (a *Agenda) Count() uint64 { return a.count }

type event struct {
	at    int64
	order uint64
	do    func()
}

// events is a heap, the next one first.
type events []event

func (q events) Len() int { return len(q) }

func (q events) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].order < q[j].order
}

func (q events) Swap(i, j int) { q[i], q[j] = q[j], q[i] }

// Push is for container/heap.
func (q *events) Push(x any) { *q = append(*q, x.(event)) }

// Pop is for container/heap.
func (q *events) Pop() any {
	old := *q
	e := old[len(old)-1]
	old[len(old)-1] = event{}
	*q = old[:len(old)-1]
	return e
}

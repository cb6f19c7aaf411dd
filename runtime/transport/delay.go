package transport

import (
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// delayQueue holds back the frames of a lane that a Filter delays. Frames with the same delay
// keep their order, which a timer for each would not ensure. The senders' windows bound it.
type delayQueue struct {
	releasing sync.Mutex

	mu     sync.Mutex
	frames []delayedFrame // by due time
}

type delayedFrame struct {
	due    time.Time
	accept func()
}

// after calls accept when the delay has passed: at once if there is none.
func (q *delayQueue) after(delay time.Duration, accept func()) {
	if delay <= 0 {
		accept()
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	due := time.Now().Add(delay)
	at := sort.Search(len(q.frames), func(i int) bool { return q.frames[i].due.After(due) })
	q.frames = slices.Insert(q.frames, at, delayedFrame{due, accept})
	time.AfterFunc(delay, task.Guard(task.Logged(nil, "delayed frame"), q.releaseFirst))
}

// releaseFirst runs once for each frame. Whichever timer has fired, the first frame is due.
func (q *delayQueue) releaseFirst() {
	q.releasing.Lock()
	defer q.releasing.Unlock()
	q.mu.Lock()
	first := q.frames[0]
	q.frames[0] = delayedFrame{}
	q.frames = q.frames[1:]
	q.mu.Unlock()
	first.accept()
}

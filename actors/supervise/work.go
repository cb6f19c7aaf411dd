package supervise

import (
	"cmp"
	"fmt"
	"time"
)

const (
	// stallAfter is how long pending work may go without progress, unless it has a limit of its own.
	stallAfter = 10 * time.Second
	// failingChecks is how long it may fail. An election fits into that.
	failingChecks = 5
)

// Work is something that an actor has to get done, once or repeatedly. It is pending from Begin,
// or from a failed attempt, until it is Done or its incarnation ends. Pending work that fails or
// makes no progress is stalled, which is a problem of its actor; idle work costs nothing.
// Its methods are safe for concurrent use.
type Work struct {
	// Subject is what the work is for, if its actor serves several, such as "link/east".
	// Limit replaces stallAfter for steps that may take longer. Set both before the first call.
	Subject string
	Limit   time.Duration
	// Background marks work that no client or replica waits for, such as compaction.
	Background bool

	owner *Incarnation
	what  string

	// owner.mu guards these.
	err     error // of the last attempt
	idle    int   // checks since the last progress
	failing int   // checks since the first of consecutive failures
}

// Work returns idle work. what is its name in a sentence, such as "loading the groups".
func (in *Incarnation) Work(what string) *Work { return &Work{owner: in, what: what} }

// Begin makes the work pending. Beginning it again is no progress.
func (w *Work) Begin() {
	w.owner.mu.Lock()
	defer w.owner.mu.Unlock()
	w.begin()
}

func (w *Work) begin() {
	if w.owner.ctx.Err() == nil && !w.owner.work[w] {
		w.owner.work[w] = true
		w.owner.meter.pending.Add(1)
	}
}

// Progress notes a step. It does not clear a failure: a retry may fail again at the same place.
func (w *Work) Progress() {
	w.owner.mu.Lock()
	defer w.owner.mu.Unlock()
	w.idle = 0
}

// Attempted notes the result of an attempt. The work is done if err is nil, and else pending.
func (w *Work) Attempted(err error) {
	w.owner.mu.Lock()
	defer w.owner.mu.Unlock()
	w.err = err
	if err != nil {
		w.begin()
		return
	}
	w.idle, w.failing = 0, 0
	if w.owner.work[w] {
		delete(w.owner.work, w)
		w.owner.meter.pending.Add(-1)
	}
}

// Blocked is Attempted for an error that no retry is about to clear: the work is stalled at once.
func (w *Work) Blocked(err error) {
	w.Attempted(err)
	w.owner.mu.Lock()
	defer w.owner.mu.Unlock()
	if w.err != nil {
		w.failing = failingChecks
	}
}

// Done notes that the work is complete, or no longer needed.
func (w *Work) Done() { w.Attempted(nil) }

// age counts one check.
func (w *Work) age() {
	w.idle++
	if w.err != nil {
		w.failing++
	}
}

// stall says how pending work is stalled, or "".
func (w *Work) stall() string {
	overdue := time.Duration(w.idle)*checkEvery >= cmp.Or(w.Limit, stallAfter)
	switch {
	case w.err != nil && (overdue || w.failing >= failingChecks):
		return fmt.Sprintf("is stalled %s: %v", w.what, w.err)
	case overdue:
		return fmt.Sprintf("is stalled %s: waiting for %d s", w.what, w.idle)
	}
	return ""
}

// eachPending calls fn with the incarnation's lock held. Of an idle actor it reads only the meter,
// which a check needs anyway: with thousands of actors, each further object is a cache miss.
func (p *part) eachPending(fn func(*Work)) {
	if p.meter.pending.Load() == 0 {
		return
	}
	in := p.incarnation
	in.mu.Lock()
	defer in.mu.Unlock()
	for w := range in.work {
		fn(w)
	}
}

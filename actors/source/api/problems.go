package api

import (
	"fmt"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/health"
)

// Problem is why a source cannot do its work (Reason, a string), and since when (Since, a time.Time).
type Problem = health.Problem

// ProblemReporter is a Source whose Run keeps retrying while it cannot read. The
// node shows the problem in its health. A source that still has one when Run
// returns nil counts as failed, and is not run again.
type ProblemReporter interface {
	// Problem returns nil while the source is healthy. It is called
	// concurrently with Run and must not block.
	Problem() *Problem
}

// Problems implements [ProblemReporter] for a source that embeds it. The zero
// value has none. It is safe for concurrent use.
type Problems struct {
	mu        sync.Mutex
	bySubject map[string]Problem
}

// Report sets the problem of a subject, such as a file or a port; nil clears it.
func (p *Problems) Report(subject string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		delete(p.bySubject, subject)
		return
	}
	if p.bySubject == nil {
		p.bySubject = map[string]Problem{}
	}
	now, known := p.bySubject[subject]
	if now.Reason = err.Error(); !known {
		now.Since = time.Now()
	}
	p.bySubject[subject] = now
}

// Problem is the oldest one, or nil.
func (p *Problems) Problem() (oldest *Problem) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range p.bySubject {
		if oldest == nil || one.Since.Before(oldest.Since) {
			oldest = &one
		}
	}
	if more := len(p.bySubject) - 1; more > 0 {
		oldest.Reason += fmt.Sprintf(" (and %d more)", more)
	}
	return oldest
}

package api

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/health"
)

// Problem is why a source cannot do its work (Reason, a string), and since when (Since, a time.Time).
// Its other fields are the node's, and are ignored here.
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

// Verifier is a Source that can try a remote origin for "sluice validate --connect".
// The source is made with Env.ValidateOnly, gets one call of Verify and is never run.
type Verifier interface {
	// Verify returns nil if the origin is reachable, accepts the credentials and is
	// readable, and errors.ErrUnsupported if these settings name nothing remote. Any
	// other error says what is wrong and, after "; ", the next step. It consumes no
	// record, leaves nothing behind or open, and returns when ctx ends.
	Verify(ctx context.Context) error
}

// PartialVerifier is a Verifier that shows more or less than those three.
type PartialVerifier interface {
	Verifier
	// Verified describes the last successful Verify in two short phrases: what it showed,
	// such as "reachable", and what it could not, such as "read access" (may be empty).
	Verified() (checked, unchecked string)
}

// MaxFiles is the longest list that a FileLister is asked for.
const MaxFiles = 1000

// FileLister is a Source that reads files, and can say how far it is behind.
type FileLister interface {
	// Files lists at most limit files; with 0 it only counts. It is called concurrently with
	// Run and must not block, so it answers from memory and may be a few seconds old.
	Files(limit int) FileList
}

// FileList is what a source reads or has yet to read.
type FileList struct {
	// Count and UnreadBytes are of all files, also those that Files leaves out.
	Count       int            `json:"count"`
	UnreadBytes int64          `json:"unreadBytes"`
	Files       []FileProgress `json:"files,omitempty"` // the most unread first, then the last modified
	// EmptyGroups names the file patterns that match nothing, if the source has named ones.
	EmptyGroups []string `json:"emptyGroups,omitempty"`
}

// FileProgress is one file of a FileList. The sizes of a compressed file are those of its content, once that is known.
type FileProgress struct {
	Path      string `json:"path"`
	SizeBytes int64  `json:"sizeBytes"`
	// UnreadBytes are at its end. The events before them are in the agent's ledger, or were skipped.
	UnreadBytes int64     `json:"unreadBytes"`
	Modified    time.Time `json:"modified,omitzero"`
	Note        string    `json:"note,omitempty"` // what is unusual about it
}

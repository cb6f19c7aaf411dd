package supervise

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// traced is an error with a stack of its own, such as that of a Java exception.
type traced interface {
	error
	StackTrace() string
}

// NoteStack keeps err as the last failure of the actor at pid, if it has a stack of its own.
// The actor's state stays as it is.
func (t *Tree) NoteStack(pid *actor.PID, err error) {
	cause, ok := errors.AsType[traced](err)
	if !ok {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.parts[pid.Id]; p != nil {
		p.Reason, p.FailedAt, p.Stack = err.Error(), time.Now(), cause.StackTrace()
	}
}

// NoteError is Note of Backoff because of err, with its stack if it has one.
func (t *Tree) NoteError(pid *actor.PID, err error, retry time.Duration) {
	t.Note(pid, Backoff, err.Error(), retry)
	t.NoteStack(pid, err)
}

// ChildObserver shows a child process in the part of the actor that owns it.
type ChildObserver struct {
	Tree *Tree
	PID  *actor.PID
	// Optional is true if the actor can work without the child, and so keeps its state.
	Optional bool
}

// Failed notes why the child does not work, and when it is tried again.
func (o ChildObserver) Failed(err error, retry time.Duration) {
	if !o.Optional {
		o.Tree.Note(o.PID, Backoff, err.Error(), retry)
	}
	o.Tree.NoteStack(o.PID, err)
}

// Recovered notes that the child works again. Its restarts count as the parent's.
func (o ChildObserver) Recovered(restarted bool) {
	o.Tree.mu.Lock()
	defer o.Tree.mu.Unlock()
	p := o.Tree.parts[o.PID.Id]
	if p == nil {
		return
	}
	if restarted {
		p.Restarts++
	}
	if !o.Optional && p.State == Backoff && !p.isDown() {
		p.State, p.Since, p.RetryAt = Running, time.Now(), time.Time{}
	}
}

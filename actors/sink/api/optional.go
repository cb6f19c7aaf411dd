package api

import (
	"context"
	"runtime/debug"

	"github.com/sluicehq/sluice/internal/health"
)

// Problem is why a sink cannot deliver (Reason, a string), and since when (Since, a time.Time).
// Its other fields are the node's, and are ignored here.
type Problem = health.Problem

// ProblemReporter is a Sink that knows of a problem before or during a delivery,
// such as an unreachable server. The node shows it in its health and readiness.
// Errors of Deliver and of the Factory are shown without this.
type ProblemReporter interface {
	// Problem returns nil while the sink is healthy. It is called concurrently
	// with the sink's other methods, also after Close, and must return promptly.
	Problem() *Problem
}

// Verifier is a Sink that can try its destination for "sluice validate --connect".
// The sink is made with Env.VerifyOnly, gets one call of Verify and no records, and
// is then abandoned or closed.
type Verifier interface {
	// Verify returns nil if the destination is reachable, accepts the credentials and
	// is writable. Otherwise the error says what is wrong and, after "; ", the next step.
	// It delivers no record, leaves nothing behind, and returns when ctx ends.
	Verify(ctx context.Context) error
}

// PartialVerifier is a Verifier whose protocol cannot show all three without a record.
type PartialVerifier interface {
	Verifier
	// Verified describes the last successful Verify in two short phrases: what it showed,
	// such as "reachable", and what it could not, such as "write access" (may be empty).
	Verified() (checked, unchecked string)
}

// Recover is deferred by every goroutine that a sink starts:
//
//	go func() {
//		defer env.Recover()
//		…
//	}()
//
// A panic there then restarts the sink, as a panic in Deliver does, and does not
// end the process. Without OnPanic it panics again.
func (e *Env) Recover() {
	value := recover()
	if value == nil {
		return
	}
	if e.OnPanic == nil {
		panic(value)
	}
	e.OnPanic(value, debug.Stack())
}

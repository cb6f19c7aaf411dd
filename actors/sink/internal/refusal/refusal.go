// Package refusal lets a sink say what must happen before it can take a batch.
package refusal

import "errors"

// ErrCommitFirst is the error of a Durable sink that can take the batch only after the earlier ones
// are committed. It is no failure: Pending is called, and then Deliver with the same batch.
// That call has to wait for Pending.Committed.
var ErrCommitFirst = errors.New("the earlier events must be committed first")

// Ambiguous is the error of a delivery whose remaining events were all refused. Either they are
// bad, or the destination is down or misconfigured, and only other events can tell which.
//
// The retry therefore includes later events of the channel, and may exceed the sink's batch size.
type Ambiguous struct{ Err error }

func (a Ambiguous) Error() string { return a.Err.Error() }

func (a Ambiguous) Unwrap() error { return a.Err }

package api

import "context"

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

package api

import "context"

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

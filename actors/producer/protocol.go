package producer

// Produce hands over the batches of one request. The actor appends them after
// those of earlier requests, and calls each write's Done exactly once, also if it
// has stopped. Writes belongs to the actor until the last of these calls.
// From connection, sink. Not answered.
type Produce struct {
	ClientID string
	Writes   []Write
	// Transaction is nil if no batch is transactional.
	Transaction *Transaction
	// Continued marks a further part of the previous request, for a sender that
	// cannot hold its batches back until all are ready.
	Continued bool
}

// verified carries the transaction coordinator's error code for each write of a
// verification.
type verified struct {
	verification *verification
	codes        []int16
}

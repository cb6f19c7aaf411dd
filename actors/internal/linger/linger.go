// Package linger is the rule for when a partial batch is old enough to be sent. A full
// batch never waits. All sinks use it, and so do the sources that can read again.
package linger

import "time"

const (
	// The wait starts at 1/rampStart of its limit and grows by rampFactor with each partial
	// batch, so that a short burst is hardly delayed and costs three batches more.
	rampStart  = 64
	rampFactor = 4
	// MinWait is the shortest wait that the limit allows. With less, a sink that keeps up
	// with a fast source would wake for every put.
	MinWait = 5 * time.Millisecond
)

// Rule spaces partial batches. It has no clock. The zero value sends the next batch at once.
//
// The wait counts from the start of the previous batch, not from an event's arrival. So a lone
// event is not delayed, and neither is a batch that has waited for a slow destination.
type Rule struct {
	sent time.Time
	wait time.Duration
}

// Due is the time from which a partial batch is sent.
func (r Rule) Due() time.Time { return r.sent.Add(r.wait) }

// Step returns the rule after a batch that is sent at now. Due is then at most limit after now.
func (r Rule) Step(now time.Time, full bool, limit time.Duration) Rule {
	var wait time.Duration
	switch gap := now.Sub(r.sent); {
	case gap > 2*limit: // a quiet spell
	case full: // if the next one takes much longer to fill, it is the end of a backlog
		wait = 2 * gap
	default:
		wait = rampFactor * r.wait
	}
	return Rule{now, min(max(wait, limit/rampStart, MinWait), limit)}
}

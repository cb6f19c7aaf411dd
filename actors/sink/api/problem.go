package api

import "time"

// Problem is why a sink cannot deliver, and since when.
type Problem struct {
	Reason string
	Since  time.Time
}

// ProblemReporter is a Sink that knows of a problem before or during a delivery,
// such as an unreachable server. The node shows it in its health and readiness.
// Errors of Deliver and of the Factory are shown without this.
type ProblemReporter interface {
	// Problem returns nil while the sink is healthy. It is called concurrently
	// with the sink's other methods, also after Close, and must return promptly.
	Problem() *Problem
}

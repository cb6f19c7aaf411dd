package api

import (
	"github.com/sluicehq/sluice/internal/health"
)

// Problem is why a sink cannot deliver (Reason, a string), and since when (Since, a time.Time).
type Problem = health.Problem

// ProblemReporter is a Sink that knows of a problem before or during a delivery,
// such as an unreachable server. The node shows it in its health and readiness.
// Errors of Deliver and of the Factory are shown without this.
type ProblemReporter interface {
	// Problem returns nil while the sink is healthy. It is called concurrently
	// with the sink's other methods, also after Close, and must return promptly.
	Problem() *Problem
}

package shutdown

import (
	"context"
	"time"
)

const (
	// MinBudget is what a stop may take however near its deadline is. Only the sinks get less.
	MinBudget = 2 * time.Second
	// maxShare bounds what is kept for each of the last steps, so that a long budget goes to the sinks.
	maxShare = 1500 * time.Millisecond
	// The bounds of schedule.tierTimeout.
	minTierTimeout, maxTierTimeout = 500 * time.Millisecond, 15 * time.Second
)

// schedule has the deadlines of a stop's steps, in their order. A step that ends early leaves its
// time to the next. All are zero for a stop without a deadline.
type schedule struct {
	firstUpload, deployment, sinks, serving, clients, lastUpload, services time.Time
	// tierTimeout is how long the tier's store may be silent before the stop goes on without it.
	tierTimeout time.Duration
}

func newSchedule(ctx context.Context, hasTier bool) schedule {
	deadline, bounded := ctx.Deadline()
	if !bounded {
		return schedule{tierTimeout: maxTierTimeout}
	}
	now := time.Now()
	asked := max(deadline.Sub(now), 0)
	budget := max(asked, MinBudget)
	share := min(budget/10, maxShare)

	s := schedule{tierTimeout: min(max(budget/6, minTierTimeout), maxTierTimeout)}
	s.services = now.Add(budget - share/2) // the rest is for closing the store
	s.lastUpload = s.services.Add(-share / 4)
	s.clients = s.lastUpload
	if hasTier {
		s.lastUpload = s.services.Add(-share)
		s.clients = s.lastUpload.Add(-2 * share)
	}
	s.serving = s.clients.Add(-share / 2)
	s.sinks = now.Add(min(asked, s.serving.Sub(now)-share))
	s.firstUpload = now.Add(asked / 3)
	s.deployment = now.Add(min(asked/2, s.sinks.Sub(now)*2/3)) // it may be emptying a memory channel
	return s
}

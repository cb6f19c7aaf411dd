package link

import (
	"context"
	"errors"
	"time"

	"github.com/sluicehq/sluice/internal/coordwait"
)

const (
	// coordinatorWait is how long an operation waits for the coordinators of a Kafka that has just started.
	coordinatorWait = time.Minute
	// coordinatorProbe bounds one look at them, so that a silent broker is not waited for.
	coordinatorProbe = 5 * time.Second
)

// awaitCoordinators waits while a group or transaction coordinator of the source is loading. The steps
// that need them report what is still wrong. It lists only what is dead, for a short answer.
func awaitCoordinators(ctx context.Context, s *session) {
	_ = coordwait.Retry(ctx, coordinatorWait, func() error {
		ctx, cancel := context.WithTimeout(ctx, coordinatorProbe)
		defer cancel()
		_, groupsErr := s.source.admin.ListGroups(ctx, "Dead")
		_, transactionsErr := s.source.admin.ListTransactions(ctx, nil, []string{"Dead"})
		err := errors.Join(groupsErr, transactionsErr)
		if coordwait.NotReady(err) {
			s.progress("waiting for the source's coordinators to load")
		}
		return err
	})
}

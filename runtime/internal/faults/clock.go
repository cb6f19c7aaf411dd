package faults

import (
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/faultpoint"
)

// Clock shifts a node's wall time.
//
// Expiry ignores a forward shift, so that is always safe. What is stamped during a backward
// shift looks older once the fault is healed, so that is refused where retention would
// then delete it before half of its time.
type Clock struct {
	Points *faultpoint.Set
	// Retention returns the shortest time for which the cluster keeps something, and
	// names that setting. It is 0 if nothing expires.
	Retention func() (shortest time.Duration, setting string)
}

// Shift is the Injector of shift-clock.
func (c Clock) Shift(f chaos.Fault) (heal func(), err error) {
	offset := time.Duration(f.Offset)
	if shortest, setting := c.Retention(); shortest > 0 && -offset > shortest/2 {
		return nil, fmt.Errorf("%w: %s is %v, so what is written while the clock is %v behind would be deleted early; shift back by at most %v, or raise that setting",
			ErrInvalid, setting, chaos.Duration(shortest), -f.Offset, chaos.Duration(shortest/2))
	}
	c.Points.ShiftClock(offset)
	return func() { c.Points.ShiftClock(0) }, nil
}

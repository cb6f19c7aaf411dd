// Package balance carries out sluice cluster balance: it measures the nodes, has package planner
// choose the moves, and starts them a few at a time.
//
// A balance is a job in the cluster's metadata, which the node that is the controller advances. So it
// outlives the command and the controller. Its throttle is stored with it and ends with it.
package balance

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/runtime/admin"
)

var (
	// ErrRefused is an invalid request.
	ErrRefused = errors.New("cannot balance")
	// ErrUnsupported says that the node measures no load.
	ErrUnsupported = errors.New("cannot balance bytes and traffic")
)

func checkOptions(o admin.BalanceOptions) error {
	switch {
	case o.TolerancePercent < 0 || o.TolerancePercent > admin.BalanceTolerancePercentMax:
		return fmt.Errorf("%w: tolerancePercent is %d; want 1 to %d", ErrRefused, o.TolerancePercent, admin.BalanceTolerancePercentMax)
	case o.MaxMoves < 0 || o.MaxMoves > admin.BalanceMaxMovesMax:
		return fmt.Errorf("%w: maxMoves is %d; want 1 to %d", ErrRefused, o.MaxMoves, admin.BalanceMaxMovesMax)
	case o.ThrottleBytesPerSecond != nil && *o.ThrottleBytesPerSecond < 0:
		return fmt.Errorf("%w: throttleBytesPerSecond is negative; want a rate, or 0 for no limit", ErrRefused)
	}
	return nil
}

var defaults = admin.BalanceOptions{TolerancePercent: admin.BalanceTolerancePercent, MaxMoves: admin.BalanceMaxMoves}

// optionsOr fills in what o leaves out.
func optionsOr(o, other admin.BalanceOptions) admin.BalanceOptions {
	return admin.BalanceOptions{
		TolerancePercent:       cmp.Or(o.TolerancePercent, other.TolerancePercent),
		MaxMoves:               cmp.Or(o.MaxMoves, other.MaxMoves),
		ThrottleBytesPerSecond: cmp.Or(o.ThrottleBytesPerSecond, other.ThrottleBytesPerSecond),
	}
}

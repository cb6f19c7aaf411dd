package source

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/source/api"
)

// crash is a panic in a goroutine that a source started itself.
type crash struct {
	reason any
	stack  []byte
}

func (c *crash) Error() string { return fmt.Sprintf("panic: %v", c.reason) }

// withCrashes lets the goroutines of a run that ctx belongs to end it.
func withCrashes(ctx context.Context, end context.CancelCauseFunc) context.Context {
	return api.WithPanicHandler(ctx, func(reason any, stack []byte) { end(&crash{reason, stack}) })
}

// crashOf is the panic that ended ctx, as the run reports it.
func crashOf(ctx context.Context) *poisoned {
	var c *crash
	if errors.As(context.Cause(ctx), &c) {
		return &poisoned{c.reason, c.stack}
	}
	return nil
}

// Package wait runs the background work of a source, and waits for its end.
package wait

import (
	"context"

	"github.com/sluicehq/sluice/actors/source/api"
)

// Background calls run in a goroutine of the source. stop cancels its context and waits for it.
func Background(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer api.Recover(ctx)
		defer close(done)
		run(ctx)
	}()
	return func() {
		cancel()
		<-done
	}
}

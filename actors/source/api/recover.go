package api

import (
	"context"
	"runtime/debug"
)

type panicHandlerKey struct{}

// Recover is deferred by every goroutine that a source starts, with Run's ctx or
// one derived from it:
//
//	go func() {
//		defer api.Recover(ctx)
//		…
//	}()
//
// A panic there then cancels ctx and restarts the source, as a panic in Run
// does, and does not end the process.
func Recover(ctx context.Context) {
	value := recover()
	if value == nil {
		return
	}
	handle, ok := ctx.Value(panicHandlerKey{}).(func(any, []byte))
	if !ok {
		panic(value) // nobody would hear of it
	}
	handle(value, debug.Stack())
}

// WithPanicHandler returns a context under which [Recover] calls handle. It is for
// whoever calls Run: the source actor, or a test. Without it Recover panics again.
func WithPanicHandler(ctx context.Context, handle func(value any, stack []byte)) context.Context {
	return context.WithValue(ctx, panicHandlerKey{}, handle)
}

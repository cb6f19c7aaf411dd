package shutdown

import "context"

type exitKey struct{}

// BeforeExit marks the context of a stop after which the process exits. The exit ends what is
// left running, as a kill would, so such a stop need not keep clients waiting for that.
func BeforeExit(ctx context.Context) context.Context { return context.WithValue(ctx, exitKey{}, true) }

// Exits reports whether ctx is from BeforeExit. If not, the program may go on to delete the data
// directory or to open it again, and nothing should write there after the stop.
func Exits(ctx context.Context) bool { return ctx.Value(exitKey{}) != nil }

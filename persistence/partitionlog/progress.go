package partitionlog

import "context"

type progressKey struct{}

// WithProgress returns a context with which a compaction pass calls step whenever it makes progress.
func WithProgress(ctx context.Context, step func()) context.Context {
	return context.WithValue(ctx, progressKey{}, step)
}

func progressOf(ctx context.Context) func() {
	if step, ok := ctx.Value(progressKey{}).(func()); ok {
		return step
	}
	return func() {}
}

package jvm

import "context"

type singleKey struct{}

// Single marks the context of a put that Flume would make with processEvent, so that Java
// interceptors get its event through intercept(Event), and not intercept(List).
func Single(ctx context.Context) context.Context { return context.WithValue(ctx, singleKey{}, true) }

// IsSingle reports whether ctx comes from Single.
func IsSingle(ctx context.Context) bool { return ctx.Value(singleKey{}) != nil }

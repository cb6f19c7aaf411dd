package internal_test

import (
	"context"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/finish"
)

func TestOnlyAHaltedSourceExceedsACapacityAndOnlyByALimit(t *testing.T) {
	run, halt := context.WithCancel(t.Context())
	run, abort := finish.Allow(run)
	defer abort()
	expect := func(when string, ctx context.Context, bytes int, want bool) {
		t.Helper()
		if _, got := finish.Admit(ctx, bytes); got != want {
			t.Errorf("%s: overflow is %t", when, got)
		}
	}
	expect("while it runs", finish.Context(run), 1, false)
	halt()
	expect("a source that can read again", run, 1, false)
	runtime.GC()
	limit := debug.SetMemoryLimit(1)
	expect("at the memory limit", finish.Context(run), 0, false)
	debug.SetMemoryLimit(limit)
	expect("once halted", finish.Context(run), finish.OverflowBytesMax, true)
	expect("beyond the limit", finish.Context(run), 1, false)
}

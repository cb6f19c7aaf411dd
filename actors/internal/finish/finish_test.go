package finish

import (
	"context"
	"runtime"
	"runtime/debug"
	"testing"
)

func TestOnlyAHaltedSourceExceedsACapacityAndOnlyByALimit(t *testing.T) {
	run, halt := context.WithCancel(t.Context())
	run, abort := Allow(run)
	defer abort()
	expect := func(when string, ctx context.Context, bytes int, want bool) {
		t.Helper()
		if _, got := Admit(ctx, bytes); got != want {
			t.Errorf("%s: overflow is %t", when, got)
		}
	}
	expect("while it runs", Context(run), 1, false)
	halt()
	expect("a source that can read again", run, 1, false)
	runtime.GC()
	limit := debug.SetMemoryLimit(1)
	expect("at the memory limit", Context(run), 0, false)
	debug.SetMemoryLimit(limit)
	expect("once halted", Context(run), overflowBytesMax, true)
	expect("beyond the limit", Context(run), 1, false)
}

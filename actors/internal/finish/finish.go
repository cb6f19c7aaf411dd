// Package finish lets a halted source store the input that it has accepted and cannot read again,
// such as the content of a socket or a pipe. Channels take that input even if they are full.
package finish

import (
	"context"
	"runtime/metrics"
	"sync/atomic"
)

// OverflowBytesMax is how much one halted source may put without waiting for room.
const OverflowBytesMax = 256 << 20

type (
	runKey   struct{}
	stateKey struct{}
)

// state is shared by the finishing context of a run and those derived from it.
type state struct {
	run, finishing context.Context
	overflowBytes  atomic.Int64
}

// Allow returns run with a finishing context, which lasts until abort is called.
func Allow(run context.Context) (_ context.Context, abort context.CancelFunc) {
	s := &state{run: run}
	s.finishing, abort = context.WithCancel(context.WithValue(context.WithoutCancel(run), stateKey{}, s))
	return context.WithValue(run, runKey{}, s), abort
}

// Context returns the finishing context of run, or run if it has none.
func Context(run context.Context) context.Context {
	if s, ok := run.Value(runKey{}).(*state); ok {
		return s.finishing
	}
	return run
}

// Allowed reports whether ctx is a finishing context.
func Allowed(ctx context.Context) bool { return ctx.Value(stateKey{}) != nil }

// Begun reports whether ctx is a finishing context whose source has been halted.
func Begun(ctx context.Context) bool {
	s, ok := ctx.Value(stateKey{}).(*state)
	return ok && s.run.Err() != nil && s.finishing.Err() == nil
}

// Admit says how a put under ctx asks for room: until wait ends, and with overflow regardless of
// the capacity. If wait ends before ctx, the put calls Admit again.
func Admit(ctx context.Context, bytes int) (wait context.Context, overflow bool) {
	s, ok := ctx.Value(stateKey{}).(*state)
	switch {
	case !ok:
		return ctx, false
	case s.run.Err() == nil:
		return s.run, false
	}
	return ctx, s.finishing.Err() == nil && s.overflowBytes.Add(int64(bytes)) <= OverflowBytesMax && hasMemory()
}

// hasMemory reports whether the live heap is below two thirds of Go's memory limit, which is half
// of --memory-limit. A process that is killed for its memory loses all that its channels hold.
func hasMemory() bool {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() < samples[1].Value.Uint64()/3*2
}

// FlushLines is a message to a source that will never run again. It then emits the last line of
// each file that has stopped growing, without waiting for its newline.
type FlushLines struct{}

// Poller is a source of files that otherwise waits for timers.
type Poller interface {
	// PollNow is called concurrently with Run, and must not block.
	PollNow()
}

// LineFlusher is a source that acts on FlushLines.
type LineFlusher interface {
	// FlushLines is called concurrently with Run, and must not block.
	FlushLines()
}

// LineLoser is a source whose files may vanish before they are delivered.
type LineLoser interface {
	LostLines(drained bool) int64
}

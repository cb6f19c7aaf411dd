// Package api is what a kind of source implements and receives. Built-in kinds
// and those of a program that embeds sluice use the same contract.
//
// A kind is a [Factory] that returns a [Source]. It may also implement
// [ReadyWaiter], [ProblemReporter], [FileLister] and [Verifier], and defers [Recover] in its goroutines.
package api

import (
	"context"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/internal/puterr"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// Factory checks the settings of a source and returns it, ready to Run. It is
// called before every run, and to validate a configuration. A source may be
// dropped without being run, so sockets and files are opened in Run.
type Factory = func(topologies.Settings, Env) (Source, error)

// Source reads records from outside. It knows nothing of actors and may block.
type Source interface {
	// Run reads until ctx ends (then it returns nil) or until it has no more to
	// read (nil too, before ctx ends). On an error the supervisor runs a new
	// source of the same settings later, with what Env.Checkpoints says then.
	Run(ctx context.Context, out Out) error
	// Settled says that every record emitted up to and with at has reached its
	// end: it is on disk in every required channel, its sinks have committed it
	// (memory channel), or a rule dropped it. Only now may the source rename,
	// delete or write positions. Calls come in the order of Emit, from one
	// goroutine that is not Run's, and must not block for long.
	Settled(at Checkpoint)
}

// Out takes the batches of a source. The batch is handed over in any case,
// also when an error comes back: the source does not touch it again. Both
// methods may be called by several goroutines of the source.
type Out interface {
	// Emit hands batch over and returns nil once it is taken: it will reach the
	// channels in order, also if they are full for an hour. It blocks while too
	// much is on its way; that is the back-pressure. The only error is ctx's.
	// For sources that can read again what was not settled. A batch without
	// records moves the checkpoint only (a file ended, reading began at an end).
	Emit(ctx context.Context, batch *record.Slab, at Checkpoint) error
	// Store returns nil once every required channel has the batch (file
	// channels: on disk). When a channel stays full beyond its keep-alive the
	// error is ErrChannelFull and no channel kept anything; whoever sent the
	// records is told so. For sources that cannot read again.
	Store(ctx context.Context, batch *record.Slab) error
}

// Errors of [Out.Store], for errors.Is.
var (
	// ErrChannelFull means that a required channel had no room within its
	// keep-alive. The same batch may be accepted later.
	ErrChannelFull = puterr.ErrFull
	// ErrBatchTooLarge means that the batch would not fit an empty channel, so
	// a retry cannot succeed.
	ErrBatchTooLarge = puterr.ErrTooLarge
)

// Checkpoint is a place in what a source reads. Pos rises within a Stream.
// The zero Checkpoint means that there is nothing to come back to.
type Checkpoint struct {
	Stream string // what is read: a file's identity; a source may have many
	Pos    uint64 // everything before is emitted: bytes, or a count
	Data   []byte // what else the source wants back: a path, a fingerprint
	Gone   bool   // the stream is finished: forget it once this is settled
	Anew   bool   // somebody has moved the stream: what was stored of it holds no more
}

// Env is what a source gets from the node it runs on.
type Env struct {
	Log    *slog.Logger // names the agent and the source
	Agent  string
	Name   string
	Dir    string // a folder of its own for small files, kept between runs; may not exist yet
	Compat bool   // Flume's defects are wanted too
	// StateName, unless empty, is the name that the source had before any rename.
	StateName string
	// AllowExec is false where commands of a configuration may not run.
	AllowExec bool
	// Inside leads Kafka clients to the node itself, without a socket.
	Inside clientprops.Inside
	// Checkpoints are what was stored at the last stop: per stream the
	// positions that the required channels have reached, lowest first (one
	// entry where they agree). A source continues at the lowest and never emits
	// a batch that crosses one of the others, so that a channel which is
	// further on can skip whole batches.
	Checkpoints map[string][]Checkpoint
	Counters    *Counters
	// ValidateOnly is true when only the settings are checked: the source will
	// not run, and its Factory must not read or change any state.
	ValidateOnly bool

	// RecordFields names the fields of Kafka records that sinks must tell from headers. It may be nil.
	RecordFields func() []string
}

// Counters are what a source counts, in Flume's terms. The actor counts
// received and accepted records and batches; the kinds count the rest.
type Counters struct {
	EventReceived, EventAccepted atomic.Int64
	AppendReceived, AppendAccepted,
	AppendBatchReceived, AppendBatchAccepted atomic.Int64
	OpenConnections atomic.Int64 // a gauge
	EventReadFail, ChannelWriteFail,
	GenericProcessingFail atomic.Int64
	// Malformed counts input that was refused or marked invalid, Truncated
	// input truncated to a limit, Lost events known to be lost by a source
	// that cannot read again (udp, exec).
	Malformed, Truncated, Lost atomic.Int64
}

// ReadyWaiter is a Source that needs time to start, for example to bind a port.
// A deployment waits for it. Any other source is ready as soon as it is made.
type ReadyWaiter interface {
	// WaitReady returns nil once Run has got past what can fail its start, or
	// ctx's error. It is called concurrently with Run.
	WaitReady(ctx context.Context) error
}

// Readiness implements [ReadyWaiter] for a source that embeds it. The zero value
// is not ready. It is safe for concurrent use.
type Readiness struct {
	create, set sync.Once
	ready       chan struct{}
}

func (r *Readiness) signal() chan struct{} {
	r.create.Do(func() { r.ready = make(chan struct{}) })
	return r.ready
}

// SetReady ends all waits. Further calls do nothing.
func (r *Readiness) SetReady() { r.set.Do(func() { close(r.signal()) }) }

// WaitReady returns nil once SetReady has been called, or ctx's error.
func (r *Readiness) WaitReady(ctx context.Context) error {
	return task.Wait(ctx, r.signal())
}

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

// Package task starts goroutines whose panics do not end the process. Each has an
// Owner: the actor, request or connection that fails in its place.
// TestEveryGoroutineHasAnOwner refuses any other way to start one.
package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// Failure is a recovered panic.
type Failure struct {
	Reason any
	Stack  []byte
}

func (f *Failure) Error() string { return fmt.Sprint(f.Reason) }

// Owner is given the *Failure of a goroutine that panicked, on that goroutine, after
// its deferred calls have run. The owner of an actor's goroutines is supervise.Tree.Owner.
type Owner func(error)

var logged atomic.Int64

// LoggedPanics counts the panics that Logged owners have had in this process.
func LoggedPanics() int64 { return logged.Load() }

// Logged is the owner of work that belongs to no actor. It logs the panic with its stack,
// and then calls each of fail, which end the request or connection that was being served.
// A nil log is the default logger.
func Logged(log *slog.Logger, what string, fail ...func(error)) Owner {
	return func(err error) {
		logged.Add(1)
		var stack []byte
		if f, ok := errors.AsType[*Failure](err); ok {
			stack = f.Stack
		}
		cmp.Or(log, slog.Default()).Error("goroutine panicked", "task", what, "panic", err.Error(), "stack", string(stack))
		for _, fn := range fail {
			fn(fmt.Errorf("%s: internal error: %w", what, err))
		}
	}
}

// Go runs fn in a goroutine.
func Go(owner Owner, fn func()) {
	go func() {
		defer Recover(owner)
		fn()
	}()
}

// Guard wraps fn for time.AfterFunc, context.AfterFunc and WaitGroup.Go.
func Guard(owner Owner, fn func()) func() {
	return func() {
		defer Recover(owner)
		fn()
	}
}

// Recover is deferred by a function that a library calls on a goroutine of its own.
func Recover(owner Owner) {
	switch reason := recover().(type) {
	case nil:
	case *Failure: // raised again, and has the stack of where it began
		owner(reason)
	default:
		owner(&Failure{Reason: reason, Stack: debug.Stack()})
	}
}

// Try returns fn's error, or its panic as a *Failure.
func Try(fn func() error) (err error) {
	defer Recover(func(failure error) { err = failure })
	return fn()
}

// Try is the package's Try that also tells o of a panic.
func (o Owner) Try(fn func() error) (err error) {
	defer Recover(func(failure error) {
		o(failure)
		err = fmt.Errorf("internal error: %w", failure)
	})
	return fn()
}

// The backoff of Retry. A run that lasts retryMax resets it.
const retryMin, retryMax = 100 * time.Millisecond, 30 * time.Second

// Retry calls fn until it returns without a panic, or done is closed. It is for a loop
// that can start over and has no actor to restart it.
func Retry(done <-chan struct{}, owner Owner, fn func()) {
	for wait := retryMin; ; wait = min(2*wait, retryMax) {
		began := time.Now()
		err := Try(func() error { fn(); return nil })
		if err == nil {
			return
		}
		owner(err)
		if time.Since(began) >= retryMax {
			wait = retryMin
		}
		if WaitAtMost(done, wait) {
			return
		}
	}
}

// Keep is Retry in a goroutine.
func Keep(done <-chan struct{}, owner Owner, fn func()) { go Retry(done, owner, fn) }

// Background calls run in a Group of its own. stop cancels its context and waits for it.
func Background(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running Group
	running.Start(func() { run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// Group is a sync.WaitGroup whose goroutines belong to the caller of Wait. They must not
// depend on each other to end. The zero value is ready.
type Group struct {
	running sync.WaitGroup
	failure atomic.Pointer[error]
}

// Start runs fn in a goroutine.
func (g *Group) Start(fn func()) {
	g.running.Go(Guard(func(err error) { g.failure.CompareAndSwap(nil, &err) }, fn))
}

// Wait waits for all goroutines, and then panics if one of them did.
func (g *Group) Wait() {
	g.running.Wait()
	if failure := g.failure.Swap(nil); failure != nil {
		panic(*failure)
	}
}

// Parallel calls do for all elements of list at once, and waits for them.
func Parallel[T any](list []T, do func(i int, element T)) {
	var all Group
	for i, element := range list {
		all.Start(func() { do(i, element) })
	}
	all.Wait()
}

// Map is Parallel that returns the results, in the order of list.
func Map[T, R any](list []T, do func(T) R) []R {
	results := make([]R, len(list))
	Parallel(list, func(i int, element T) { results[i] = do(element) })
	return results
}

// Each calls do for the elements of list, width of them at a time, and stops after the first error.
func Each[T any](list []T, width int, do func(i int, element T) error) error {
	for first := 0; first < len(list); first += width {
		some := list[first:min(first+width, len(list))]
		errs := make([]error, len(some))
		Parallel(some, func(i int, element T) { errs[i] = do(first+i, element) })
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

// All calls do for every element, whatever fails, on at most so many goroutines. It returns the first error.
func All[T any](list []T, workers int, do func(T) error) error {
	errs := make([]error, len(list))
	var next atomic.Int64
	var all Group
	for range min(workers, len(list)) {
		all.Start(func() {
			for i := int(next.Add(1)) - 1; i < len(list); i = int(next.Add(1)) - 1 {
				errs[i] = do(list[i])
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

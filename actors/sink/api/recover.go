package api

import "runtime/debug"

// Recover is deferred by every goroutine that a sink starts:
//
//	go func() {
//		defer env.Recover()
//		…
//	}()
//
// A panic there then restarts the sink, as a panic in Deliver does, and does not
// end the process. Without OnPanic it panics again.
func (e *Env) Recover() {
	value := recover()
	if value == nil {
		return
	}
	if e.OnPanic == nil {
		panic(value)
	}
	e.OnPanic(value, debug.Stack())
}

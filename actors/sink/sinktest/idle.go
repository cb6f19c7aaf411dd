package sinktest

import (
	"bytes"
	"regexp"
	"runtime/pprof"
	"strings"
	"time"
)

// awaitIdle returns when every other goroutine of a sink waits, as one that is held does. Goroutines
// cannot be killed, and what one has begun must not go on beside the next process.
func (n *node) awaitIdle() {
	n.t.Helper()
	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()
	for deadline := time.Now().Add(patience); ; <-poll.C {
		stack := busyGoroutine()
		if stack == "" {
			return
		}
		if time.Now().After(deadline) {
			n.t.Fatalf("the sink still works after its process has ended:\n%s", stack)
		}
	}
}

// waiting matches the first line of a stack trace. A wait for the garbage collector is none.
var waiting = regexp.MustCompile(`^goroutine \d+ [^\[]*\[(chan |select|sleep|sync\.|IO wait)`)

// busyGoroutine is the stack of another goroutine that runs a sink's code, or "".
func busyGoroutine() string {
	var all bytes.Buffer
	_ = pprof.Lookup("goroutine").WriteTo(&all, 2)
	for _, stack := range strings.Split(all.String(), "\n\n")[1:] { // the first is the caller's
		if strings.Contains(stack, "/actors/sink/") && !waiting.MatchString(stack) {
			return stack
		}
	}
	return ""
}

package harness

import (
	"sync"
	"testing"
	"time"
)

// Bounds of waiting. They only ever pass when something is wrong.
const (
	ReadyMax = 60 * time.Second
	stopMax  = 60 * time.Second
	StillMax = 60 * time.Second // without progress
)

// Until waits until done, and fails the test if it never is.
func Until(t *testing.T, what string, done func() bool) {
	t.Helper()
	UntilStill(t, what, func() (bool, bool) { return done(), false })
}

// UntilStill is Until for what takes as long as it takes: step also says whether
// something has moved since the last time, and only a standstill is a failure.
func UntilStill(t *testing.T, what string, step func() (done, moved bool)) {
	t.Helper()
	for since := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		done, moved := step()
		switch {
		case done:
			return
		case moved:
			since = time.Now()
		case time.Since(since) > StillMax:
			if describe, ok := Describes.Load(t.Name()); ok {
				describe.(func())()
			}
			t.Fatalf("waited %v in vain until %s", StillMax, what)
		}
	}
}

// Describes has, by the name of a test, what says how things are when it waits in vain.
var Describes sync.Map

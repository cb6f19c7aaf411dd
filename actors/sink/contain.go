package sink

import (
	"fmt"
	"runtime/debug"

	"github.com/sluicehq/sluice/internal/task"
)

// crash is a panic in a goroutine beside that of the run.
type crash struct {
	reason any
	stack  []byte
}

func (c *crash) Error() string { return fmt.Sprintf("panic: %v", c.reason) }

// newCrash is what was recovered, with the stack of where it happened.
func newCrash(r any) *crash {
	if c, ok := r.(*crash); ok {
		return c // of another goroutine
	}
	if f, ok := r.(*task.Failure); ok {
		return &crash{f.Reason, f.Stack}
	}
	return &crash{r, debug.Stack()}
}

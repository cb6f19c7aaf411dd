package broker

import (
	"github.com/sluicehq/sluice/internal/task"
)

// bell wakes a goroutine. It is made once, with the broker: others ring it before
// the goroutine has begun, and while it ends and begins anew.
type bell chan struct{}

func newBell() bell { return make(bell, 1) }

// ring has the goroutine look once more, however often it is called before.
func (b bell) ring() { task.Notify(b) }

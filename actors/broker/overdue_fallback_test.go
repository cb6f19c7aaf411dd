package broker

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestANodeEndsItsDrainOnlyIfItHasRestartedAndIsNeededForAWhile(t *testing.T) {
	// A letter for each second: alive, drained, or drained and needed.
	for seconds, want := range map[string]bool{"dnnnn": true, "dnnn": false, "nndnn": false, "annnnn": false, "dddddd": false} {
		var o overdueFallback
		var ends bool
		for second, is := range seconds {
			state := controller.Draining
			if is == 'a' {
				state = controller.Alive
			}
			ends = o.step(state, func() bool { return is == 'n' }, time.Unix(int64(second), 0))
		}
		if ends != want {
			t.Errorf("%s: it ends the drain: %v, want %v", seconds, ends, want)
		}
	}
}

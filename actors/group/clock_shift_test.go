package group_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestClockShiftNeverExpiresCommittedOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.loaded()
		ask[*kmsg.OffsetCommitResponse](n, commitRequest(8, 42))
		n.Stop(n.group.PID())
		synctest.Wait()

		offset := 2 * config().OffsetsRetention
		n.Tree.EnableFaults()
		n.Tree.Faults().ShiftClock(offset)
		n.ahead.Store(int64(offset))
		n.start()
		n.loaded()
		<-time.After(config().RetentionCheck + time.Second)
		if p := n.fetch(false); p.Offset != 42 {
			t.Errorf("a coordinator that started during the shift has offset %d, want 42", p.Offset)
		}
	})
}

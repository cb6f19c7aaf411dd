package iceberg

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/pipeline/tablestatus"
)

func TestAWarningEndsAnHourAfterItsLastCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var board tablestatus.Board
		board.Warn("t", "rolled back")
		<-time.After(50 * time.Minute)
		if board.Warn("t", "rolled back") {
			t.Error("the same warning is news again")
		}
		<-time.After(50 * time.Minute)
		if board.List()[0].Warning == "" {
			t.Error("the warning has ended early")
		}
		<-time.After(10 * time.Minute)
		if warning := board.List()[0].Warning; warning != "" {
			t.Errorf("the warning %q stays", warning)
		}
	})
}

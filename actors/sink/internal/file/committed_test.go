package file

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestARemoteFileIsMarkedOnceForManyCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := make(chan int64, 100)
		m := NewDelayedMarker(slog.New(slog.DiscardHandler), func(value []byte) error {
			stored <- DecodeMark(value)
			return nil
		})
		for length := range int64(6) {
			m.MarkCommitted(length + 1)
			time.Sleep(3 * time.Second)
		}
		time.Sleep(time.Hour)
		m.MarkCommitted(7)
		m.DropMark()
		time.Sleep(time.Hour)
		if first, second := <-stored, <-stored; first != 4 || second != 6 || len(stored) > 0 {
			t.Errorf("the marks are %d, %d and %d more; want 4 and 6", first, second, len(stored))
		}
	})
}

package stopreport

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestReportsAreShownUntilTheyAreOutOfDate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log Log
		log.Add("other", errors.New("staged"))
		log.Add("shop", errors.Join(DeadLettersError("kept"), LostError("gone")))
		first := log.Recent(true)
		if len(first) != 2 || first[LostPart("shop")] != "at 00:00:00.000 UTC, gone" {
			t.Errorf("got %q, want the loss and the dead letters of shop", first)
		}
		time.Sleep(time.Second)
		log.Add("shop", LostError("gone"))
		if got := log.Recent(false); len(got) != 1 || got[LostPart("shop")] == first[LostPart("shop")] {
			t.Errorf("after a redrive and another loss: got %q, want only the new loss", got)
		}
		time.Sleep(reportTime + time.Second)
		if got := log.Recent(true); len(got) > 0 {
			t.Errorf("got %q, want them expired", got)
		}
	})
}

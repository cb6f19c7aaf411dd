package stopreport

import (
	"errors"
	"strings"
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
		if len(first) != 2 || first[LostPath("shop")] != "at 00:00:00.000 UTC, gone" {
			t.Errorf("got %q, want the loss and the dead letters of shop", first)
		}
		time.Sleep(time.Second)
		log.Add("shop", LostError("gone"))
		if got := log.Recent(false); len(got) != 1 || got[LostPath("shop")] == first[LostPath("shop")] {
			t.Errorf("after a redrive and another loss: got %q, want only the new loss", got)
		}
		time.Sleep(reportTime + time.Second)
		if got := log.Recent(true); len(got) > 0 {
			t.Errorf("got %q, want them expired", got)
		}
	})
}

func TestAChangeReportsTheDeadLettersOfAllItsComponents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log Log
		want := func(text string) {
			t.Helper()
			if got := log.Recent(true)[DeadLettersPath("shop")]; got != "at 00:00:00.000 UTC, "+text {
				t.Errorf("got %q, want %q", got, text)
			}
		}
		log.Add("shop", errors.Join(DeadLettersError("r1"), errors.Join(LostError("gone"), DeadLettersError("c1"))))
		log.Begin("other")
		log.Add("shop", DeadLettersError("c2"))
		log.Begin("shop")
		want("r1; c1; c2")
		for range textsMax + 2 {
			log.Add("shop", DeadLettersError("c3"))
		}
		want(strings.Repeat("c3; ", textsMax) + "the log has 2 more")
	})
}

package kafkaclient

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAProducerThatIsNotAcknowledgedSaysWhereToLook(t *testing.T) {
	for wait, want := range map[time.Duration]int{stallAfter / 2: 0, 5 * stallAfter: 1} {
		synctest.Test(t, func(t *testing.T) {
			var warned strings.Builder
			cluster := make(silent)
			time.AfterFunc(wait, func() { close(cluster) })
			stallReporter{cluster, &warned}.Write(t.Context(), nil)
			if got := strings.Count(warned.String(), "sluice cluster health"); got != want {
				t.Errorf("acknowledged after %s: %d warnings, want %d", wait, got, want)
			}
		})
	}
}

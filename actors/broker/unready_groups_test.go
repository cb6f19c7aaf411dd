package broker

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/group"
)

func TestAHealthReportCountsTheGroupsThatItDoesNotName(t *testing.T) {
	got := groupWarnings(make([]group.Unready, unreadyNamedMax+2))
	if len(got) != unreadyNamedMax+1 || !strings.Contains(got[unreadyNamedMax], "2 more streams groups") {
		t.Errorf("got %q, want %d groups and a count of 2 more", got, unreadyNamedMax)
	}
}

package syncer

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
)

func suspectOf(topic string, version int64) suspect {
	return suspect{partition.ID{Topic: topic}, controller.Object{Version: version}}
}

func TestAPartitionThatDiffersIsComparedLessAndLessOften(t *testing.T) {
	var schedule verifySchedule
	var compared []int64
	for second := range int64(200) {
		now := time.Unix(second, 0)
		due, err := schedule.step(now, []suspect{suspectOf("table", 1)})
		if err == nil {
			t.Fatalf("no problem at second %d", second)
		}
		for _, p := range due {
			compared = append(compared, second)
			schedule.fail(p, errors.New("it differs"), now, now.Add(10*time.Second))
		}
	}
	if want := []int64{0, 20, 50, 100, 190}; !slices.Equal(compared, want) {
		t.Errorf("compared at seconds %v, want %v", compared, want)
	}
}

func TestADifferenceIsReportedUntilItsFindingGoes(t *testing.T) {
	var schedule verifySchedule
	now := time.Unix(0, 0)
	expect := func(wantDue int, want string, suspects ...suspect) {
		t.Helper()
		if due, err := schedule.step(now, suspects); len(due) != wantDue || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%d are due, with the problem %v; want %d, with %q", len(due), err, wantDue, want)
		}
	}
	expect(2, "may have lagged", suspectOf("a", 1), suspectOf("b", 2))
	schedule.fail(suspectOf("b", 2), errors.New("it differs"), now, now)
	expect(1, "it differs", suspectOf("a", 1), suspectOf("b", 2))
	expect(1, "may have lagged", suspectOf("b", 3))
	expect(0, "<nil>")
}

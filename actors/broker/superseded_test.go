package broker

import (
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAStoreLearnsWhatRanInItsAbsence(t *testing.T) {
	own := lastRun{store: "a", runs: []uint64{20}, sequence: 500}
	restarted := lastRun{store: "a", runs: []uint64{20, 40, 50}, sequence: 500}
	for name, c := range map[string]struct {
		own    lastRun
		before controller.Broker
		want   absence
	}{
		"a restart":                        {own, controller.Broker{Store: "a", Incarnation: 20, Sequence: 400}, noOtherRun},
		"its last run never registered":    {own, controller.Broker{Store: "a", Incarnation: 10, Sequence: 400}, noOtherRun},
		"the first registration":           {own, controller.Broker{}, noOtherRun},
		"a new store":                      {lastRun{store: "b"}, controller.Broker{Store: "a", Incarnation: 30}, noOtherRun},
		"the node was removed":             {own, controller.Broker{Store: "b", Incarnation: 30, State: controller.Gone}, noOtherRun},
		"a snapshot from before a restart": {own, controller.Broker{Store: "a", Incarnation: 30, Sequence: 500}, laterRun},
		"a snapshot ran in its place":      {own, controller.Broker{Store: "a", Incarnation: 30, Sequence: 400}, substitute},
		"it did before a restore":          {own, controller.Broker{Store: "b", Incarnation: 10}, substituteBeforeRestore},
		"an empty directory did":           {own, controller.Broker{Store: "b", Incarnation: 30, Sequence: 900}, substitute},
		"it did before two failed starts":  {restarted, controller.Broker{Store: "b", Incarnation: 30}, substitute},
		"a restart after a failed start":   {restarted, controller.Broker{Store: "a", Incarnation: 40, Sequence: 400}, noOtherRun},
	} {
		if got := absenceSince(c.own, c.before); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestAnUncleanLogContinuesBeyondTheOffsetsOfOtherDirectories(t *testing.T) {
	const gap, far = 1 << 24, 1 << 30
	for name, c := range map[string]struct {
		absence            absence
		own, reached, want record.Offset
		restored           bool
	}{
		"an empty directory":              {own: gap, reached: far, want: far + gap},
		"an old copy":                     {absence: laterRun, own: gap + 5, reached: far, want: far + gap},
		"the log knows better":            {own: 2 * far, reached: far, want: 2 * far},
		"a stand-in has recorded nothing": {absence: substitute, own: gap + 5, want: 2*gap + 5},
		"a stand-in has run for long":     {absence: substitute, own: gap + 5, reached: far, want: far + gap},
		"a restore":                       {own: 10_005, reached: far, restored: true, want: 10_005},
		"a restore after a stand-in":      {absence: substituteBeforeRestore, own: 10_005, reached: gap, restored: true, want: 2 * gap},
	} {
		if got := c.absence.unused(c.own, c.reached, c.restored); got != c.want {
			t.Errorf("%s: it continues at %d, want %d", name, got, c.want)
		}
	}
}

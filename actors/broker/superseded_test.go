package broker

import (
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestAStoreLearnsWhatRanInItsAbsence(t *testing.T) {
	own := lastRun{store: "a", incarnation: 20, sequence: 500}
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
		"a snapshot ran in its place":      {own, controller.Broker{Store: "a", Incarnation: 30, Sequence: 400}, standIn},
		"an empty directory did":           {own, controller.Broker{Store: "b", Incarnation: 30, Sequence: 900}, standIn},
	} {
		if got := absenceSince(c.own, c.before); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

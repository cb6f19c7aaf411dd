package controller

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAddedPartitionsBeginAtTheGrowthFloor(t *testing.T) {
	orders := TopicID{1}
	recovery := func(m *machine) { m.putItems(PutItems{Items: m.now().RaisedGrowthFloor(orders, 50)}, Input{}) }
	shrink := func(m *machine) { m.raiseRemovedEnds(orders, []record.Offset{0, 0, 700}) }
	olderCopy := func(m *machine) { m.putGrowthFloor("orders", 7) }
	generation := func(cause lineage.Cause) func(*machine) {
		return func(m *machine) { m.branch(NewGeneration{ID: "g", Cause: cause}, Input{}) }
	}
	mirror := func(m *machine) {
		m.putObject(Object{Kind: linkapi.MirrorKind, Name: orders.String(), Value: json.RawMessage("{}")})
	}
	type steps []func(*machine)
	for name, tc := range map[string]struct {
		steps steps
		want  string
	}{
		"a promotion":         {steps{generation(lineage.Promotion)}, "[]"},
		"a forced recovery":   {steps{generation(lineage.Recovery)}, "[0 0 16777216 16777216]"},
		"two recoveries":      {steps{recovery, recovery}, "[0 0 100 100]"},
		"a shrink before":     {steps{shrink, recovery}, "[0 0 750 750]"},
		"a shrink afterwards": {steps{recovery, shrink}, "[0 0 700 50]"},
		"an older copy":       {steps{recovery, olderCopy}, "[0 0 50 50]"},
		"a mirror":            {steps{recovery, mirror}, "[]"},
	} {
		m := machineWith()
		for _, step := range tc.steps {
			step(m)
		}
		m.applyGrowthFloor(m.now().byID[orders], 4)
		if got := fmt.Sprint(m.now().removedEnds(orders)); got != tc.want {
			t.Errorf("%s: the partitions begin at %s, want %s", name, got, tc.want)
		}
		m.deleteTopics(DeleteTopics{Topics: []TopicRef{{ID: orders}}}, Input{})
		if floor := m.now().GrowthFloor(orders); floor != 0 {
			t.Errorf("%s: the floor %d outlives its topic", name, floor)
		}
	}
}

//go:build long

package rows

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestReadOptionsNamesTheMistake(t *testing.T) {
	s := topologies.SettingsOf(kinds.Sink, "iceberg", map[string]string{"input": "JSON", "headerColumns": "pod, k8s.node"})
	if o := ReadOptions(s); s.Err() != nil || o.Input != inputJSON || o.Unwrap != auto || !o.AddColumns || !slices.Equal(o.HeaderColumns, []string{"pod", "k8s.node"}) {
		t.Errorf("the options are %+v (%v)", o, s.Err())
	}
	for _, c := range [][3]string{
		{"input", "avro", "registry"}, {"unwrap", "yes", "debezium"}, {"timeField", "a..b", "path"},
		{"headerColumns", "partition", "_partition"}, {"headerColumns", "a.b A_b", "_a_b"},
	} {
		s := topologies.SettingsOf(kinds.Sink, "iceberg", map[string]string{c[0]: c[1]})
		ReadOptions(s)
		mustSay(t, s.Err(), c[0], c[2])
	}
}

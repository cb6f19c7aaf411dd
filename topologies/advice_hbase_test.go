package topologies

import (
	"testing"

	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestAnHBaseSinkIsWarnedOfSettingsThatLoseRows(t *testing.T) {
	for _, c := range []struct {
		name, value    string
		compat, warned bool
	}{
		{"enableWal", "false", false, true},
		{"enableWal", "true", false, false},
		{"serializer.suffix", "nano", false, true},
		{"serializer.suffix", "timestamp", true, true},
		{"serializer.suffix", "timestamp", false, false},
	} {
		v := &validator{}
		v.hbase(&Agent{Compat: c.compat}, &Component{Name: "k1", Kind: SettingsOf(kinds.Sink, "hbase2", nil).Kind(),
			Settings: SettingsOf(kinds.Sink, "hbase2", map[string]string{c.name: c.value})})
		if warned := len(v.faults) == 1 && v.faults[0].Code == "SL0590"; warned != c.warned {
			t.Errorf("%+v: got %v", c, v.faults)
		}
	}
}

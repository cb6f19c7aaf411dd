package config_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestAFormerNameWorksInEveryPlace(t *testing.T) {
	off := map[string]string{"cluster-lines": "off"}
	for name, c := range map[string]struct {
		in            config.Input
		want, refusal string
	}{
		"nothing set":         {},
		"current name":        {in: config.Input{File: write(t, "cluster-direct: off")}, want: "off"},
		"boolean from Helm":   {in: config.Input{Environ: []string{"SLUICE_CLUSTER_DIRECT=false"}}, want: "off"},
		"flag":                {in: config.Input{Flags: off}, want: "off"},
		"default":             {in: config.Input{Standard: off}, want: "off"},
		"file":                {in: config.Input{File: write(t, "cluster-lines: off")}, want: "off"},
		"variable over file":  {in: config.Input{File: write(t, "cluster-direct: on"), Environ: []string{"SLUICE_CLUSTER_LINES=off"}}, want: "off"},
		"both variables":      {in: config.Input{Environ: []string{"SLUICE_CLUSTER_DIRECT=on", "SLUICE_CLUSTER_LINES=off"}}},
		"beside an empty one": {in: config.Input{Environ: []string{"SLUICE_CLUSTER_DIRECT=", "SLUICE_CLUSTER_LINES=off"}}, want: "off"},
		"bad value":           {in: config.Input{Environ: []string{"SLUICE_CLUSTER_LINES=of"}}, refusal: "cluster-lines (SLUICE_CLUSTER_LINES)"},
		"both in a file":      {in: config.Input{File: write(t, "cluster-lines: off\ncluster-direct: on")}, refusal: ":2: cluster-direct is set twice"},
	} {
		n, _, err := config.Read(c.in)
		if n.Cluster.Lines != c.want || (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: got %q and error %v, want %q and error %q", name, n.Cluster.Lines, err, c.want, c.refusal)
		}
	}
}

package topologies_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

func TestSeveralWritersOfATableWithoutASchemaAreRefusedOrWarned(t *testing.T) {
	for _, c := range []struct {
		placement, sink string
		code            string
	}{
		{"any", "hdfs.path: 's3a://lake/x'", ""},
		{"any", "hdfs.path: 'file:///x', instances: 2", "SL0157"},
		{"any", "hdfs.path: 'file:///x', instances: 2, serializer.schemaFile: a.avsc", ""},
		{"every", "hdfs.path: 's3a://lake/x'", "SL0353"},
		{"every", "hdfs.path: 'file:///x'", ""},
	} {
		text := fmt.Sprintf("version: 1\nagents:\n  a:\n    placement: %s\n    channels: {c: {type: file}}\n    sinks: {k: {type: hdfs, channel: c, serializer: parquet, %s}}\n", c.placement, c.sink)
		_, faults, err := load.Read([]flume.File{{Name: "a.yaml", Data: []byte(text)}}, load.Options{})
		var code string
		if i := slices.IndexFunc(faults, func(f topologies.Fault) bool { return f.Code == "SL0353" || f.Code == "SL0157" }); i >= 0 {
			code = faults[i].Code
		}
		if err != nil || code != c.code {
			t.Errorf("%+v: error %v, faults %v", c, err, faults)
		}
	}
}

package topologies_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

func TestSeveralWritersOfATableWithoutASchemaAreWarned(t *testing.T) {
	for _, c := range []struct {
		placement, sink string
		warned          bool
	}{
		{"any", "hdfs.path: 's3a://lake/x'", false},
		{"any", "hdfs.path: 'file:///x', instances: 2", true},
		{"any", "hdfs.path: 'file:///x', instances: 2, serializer.schemaFile: a.avsc", false},
		{"every", "hdfs.path: 's3a://lake/x'", true},
		{"every", "hdfs.path: 'file:///x'", false},
	} {
		text := fmt.Sprintf("version: 1\nagents:\n  a:\n    placement: %s\n    channels: {c: {type: file}}\n    sinks: {k: {type: hdfs, channel: c, serializer: parquet, %s}}\n", c.placement, c.sink)
		_, faults, err := load.Read([]flume.File{{Name: "a.yaml", Data: []byte(text)}}, load.Options{})
		if warned := slices.ContainsFunc(faults, func(f topologies.Fault) bool { return f.Code == "SL0353" }); err != nil || warned != c.warned {
			t.Errorf("%+v: error %v, faults %v", c, err, faults)
		}
	}
}

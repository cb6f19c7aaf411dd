package agent_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

func TestAnAgentDoesNotMoveAwayFromStagedFiles(t *testing.T) {
	dir := t.TempDir()
	site := "<configuration><property><name>fs.defaultFS</name><value>s3a://lake</value></property></configuration>"
	if err := os.WriteFile(filepath.Join(dir, "core-site.xml"), []byte(site), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HADOOP_CONF_DIR", dir)
	for _, c := range []struct {
		placement, channel, sink string
		pinned, refused          bool
	}{
		{"any", "kafka", "hdfs.path: 's3a://lake/x'", true, false},
		{"any", "memory", "hdfs.path: 'S3://lake/x'", true, false},
		{"any", "memory", "hdfs.path: /x", true, false},
		{"any", "memory", "hdfs.path: 'hdfs://nn/x', serializer: parquet", true, false},
		{"any", "memory", "hdfs.path: 'hdfs://nn/x', hdfs.codeC: org.apache.hadoop.io.compress.BZip2Codec", true, false},
		{"any", "memory", "hdfs.path: 'hdfs://nn/x', hdfs.codeC: gzip", false, false},
		{"any", "log", "hdfs.path: 's3a://lake/x'", true, true},
		{"every", "log", "hdfs.path: 's3a://lake/x'", true, false},
		{"any", "log", "hdfs.path: 'hdfs://nn/x'", false, false},
		{"any", "topic", "hdfs.path: 's3a://lake/x', serializer: parquet", false, false},
		{"any", "topic", "hdfs.path: /x", false, false},
	} {
		text := fmt.Sprintf("version: 1\nagents:\n  a:\n    placement: %s\n    channels: {c: {type: %s}}\n    sinks: {k: {type: hdfs, channel: c, %s}}\n", c.placement, c.channel, c.sink)
		top, faults, err := load.Read([]flume.File{{Name: "a.yaml", Data: []byte(text)}}, load.Options{})
		if err != nil {
			t.Fatal(err)
		}
		refused := slices.ContainsFunc(faults, func(f topologies.Fault) bool { return f.Code == "SL0159" })
		if pinned := agent.Pinned(&top.Agents[0]); pinned != c.pinned || refused != c.refused {
			t.Errorf("%+v: pinned %v, refused %v", c, pinned, refused)
		}
	}
}

package topologies_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func oneSink(typ string, texts map[string]string) *topologies.Topology {
	s := topologies.SettingsOf(kinds.Sink, typ, texts)
	t := &topologies.Topology{Agents: []topologies.Agent{{Name: "a", Sinks: []topologies.Component{{Name: "k", Kind: s.Kind(), Settings: s}}}}}
	t.DigestFiles()
	return t
}

func TestAPlanHasTheValuesButNoSecret(t *testing.T) {
	plan := topologies.Diff(oneSink("avro", map[string]string{"truststore-password": "old"}), oneSink("avro", map[string]string{"truststore-password": "new", "batch-size": "7"}))
	if got, want := fmt.Sprint(plan.Edits), "[{agent/a/sink/k batch-size 100 7 true false} {agent/a/sink/k truststore-password *** *** false false}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if c := topologies.Diff(oneSink("avro", nil), oneSink("null", nil)).Changes[0]; c.Warning == "" {
		t.Errorf("a sink becomes a null sink without a warning: %+v", c)
	}
}

func TestAChangedSchemaFileRestartsItsSink(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s.avsc")
	with := func(schema string) *topologies.Topology {
		if err := os.WriteFile(path, []byte(schema), 0o600); err != nil {
			t.Fatal(err)
		}
		return oneSink("hdfs", map[string]string{"serializer": "parquet", "serializer.schemaFile": path})
	}
	if plan := topologies.Diff(with("one"), with("one")); !plan.Empty() {
		t.Errorf("the same schema: %+v", plan)
	}
	if c := topologies.Diff(with("one"), with("two")).Changes[0]; c.Action != topologies.Restart {
		t.Errorf("another schema: %+v", c)
	}
}

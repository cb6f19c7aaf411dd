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

func TestAPlanWarnsOfEveryComponentThatBeginsToDelete(t *testing.T) {
	null := func(name, channel string) *topologies.Topology {
		top := oneSink("null", nil)
		k := &top.Agents[0].Sinks[0]
		k.Name, k.Channels = name, []string{channel}
		return top
	}
	spool := func(dir, policy string) *topologies.Topology {
		s := topologies.SettingsOf(kinds.Source, "spooldir", map[string]string{"spoolDir": dir, "deletePolicy": policy})
		return &topologies.Topology{Agents: []topologies.Agent{{Name: "a", Sources: []topologies.Component{{Name: "r", Kind: s.Kind(), Settings: s}}}}}
	}
	for name, c := range map[string]struct {
		old, new *topologies.Topology
		warns    bool
	}{
		"a null sink replaces another": {oneSink("avro", nil), null("drop", "c"), true},
		"a null sink changes channels": {null("k", "c"), null("k", "d"), true},
		"a null sink stays":            {null("k", "c"), null("k", "c"), false},
		"a new spooldir deletes":       {nil, spool("in", "immediate"), true},
		"a new spooldir keeps":         {nil, spool("in", "never"), false},
		"a deleting spooldir moves":    {spool("in", "immediate"), spool("archive", "immediate"), true},
	} {
		if got := topologies.Diff(c.old, c.new).Changes[0]; (got.Warning != "") != c.warns {
			t.Errorf("%s: got %+v", name, got)
		}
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

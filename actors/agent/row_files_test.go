package agent_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/pipeline/stopreport"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestTheRowFilesOfARemovedSinkAreReportedAndHeldUntilItIsBack(t *testing.T) {
	tier.Long(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	out := t.TempDir()
	conf := `a1.sinks.k1.type = hdfs
a1.sinks.k1.hdfs.fileType = CompressedStream
a1.sinks.k1.hdfs.codeC = bzip2
a1.sinks.k1.hdfs.rollCount = 0
a1.sinks.k1.hdfs.rollSize = 0
a1.sinks.k1.hdfs.rollInterval = 0
a1.sinks.k1.hdfs.path = file://` + out
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	var reported error
	g, err := agent.Start(t.Context(), agent.Env{
		Kinds:    builtIn,
		Topology: "test", Store: n.Store, Tree: n.Tree, Log: n.Log, Dir: n.Dir, Fatal: func(err error) { t.Error(err) }, Lost: func(err error) { reported = err },
	}, defined(t, out, conf))
	must(err)
	defer stop(g)
	n.Until("all is committed", func() bool { return g.Report.Status().Ledger.Delivered == 500 })
	rows, _ := filepath.Glob(filepath.Join(out, ".*.rows.tmp"))
	if len(rows) != 1 {
		t.Fatalf("row files: %v, want one", rows)
	}
	content, err := os.ReadFile(rows[0])
	must(err)
	must(os.WriteFile(rows[0], make([]byte, len(content)), 0o600)) // so that the conversion fails
	without := defined(t, out, conf)
	without.Sinks = nil
	must(g.Apply(t.Context(), without))
	text, _ := errors.AsType[stopreport.UnpublishedError](reported)
	if held, _ := g.Report.Held(); held != 500 || !strings.Contains(string(text), rows[0]) {
		t.Fatalf("it holds %d events and reports %v; want 500 in %s", held, reported, rows[0])
	}
	_, err = os.Stat(rows[0])
	must(err)

	reported = nil
	must(os.WriteFile(rows[0], content, 0o600))
	must(g.Apply(t.Context(), defined(t, out, conf)))
	g.Remove(t.Context())
	published, _ := filepath.Glob(filepath.Join(out, "*.bz2"))
	if held, _ := g.Report.Held(); held != 0 || reported != nil || len(published) != 1 {
		t.Errorf("after the sink was back: it holds %d events, reports %v and has published %v", held, reported, published)
	}
}

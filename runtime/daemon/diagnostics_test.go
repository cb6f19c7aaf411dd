package daemon_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/diagnostics"
)

func TestDiagnosticsLogKeepsTheNewestLinesWithinItsLimit(t *testing.T) {
	var kept diagnostics.Log
	var all strings.Builder
	log := slog.New(kept.Tee(slog.NewTextHandler(&all, nil))).With("node", "n1")
	const lines = 100
	for i := range lines {
		log.Info(fmt.Sprint("number", i), "stack", strings.Repeat("é", 10_000))
	}
	log.Debug("below the level")
	log.Info("Event: { body: private }")
	log.Info("command stderr", "line", "private")

	recent := kept.Recent()
	text := strings.Join(recent.Lines, "")
	if len(text) > 1<<20 || len(text) < 1000<<10 || int(recent.Dropped)+len(recent.Lines) != lines+1 {
		t.Errorf("kept %d lines of %d bytes and dropped %d", len(recent.Lines), len(text), recent.Dropped)
	}
	if first := fmt.Sprintf("msg=number%d node=n1", recent.Dropped); !strings.Contains(recent.Lines[0], first) || !strings.HasSuffix(recent.Lines[0], "é…") {
		t.Errorf("want a truncated line with %q first, got %.100s", first, recent.Lines[0])
	}
	if !strings.HasSuffix(text, "line=(omitted)") || strings.Contains(text, "private") || strings.Count(all.String(), "private") != 2 {
		t.Errorf("data belongs in the node's own log only; the last line is %s", recent.Lines[len(recent.Lines)-1])
	}
}

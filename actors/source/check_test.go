package source_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/source/internal/taildir"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// A starting taildir moves a corrupt position file aside. Validation must not: the
// file may belong to a running agent.
func TestCheckLeavesAPositionFileAlone(t *testing.T) {
	dir := t.TempDir()
	positions := filepath.Join(dir, "positions.json")
	if err := os.WriteFile(positions, []byte("[{"), 0o600); err != nil {
		t.Fatal(err)
	}
	settings := topologies.SettingsOf(kinds.Source, "taildir", map[string]string{
		"filegroups": "g", "filegroups.g": filepath.Join(dir, "log"), "positionFile": positions,
	})
	if errs := (source.Kinds{"taildir": taildir.New}).Check(settings, []string{"c1"}, false); len(errs) > 0 {
		t.Fatalf("valid settings: %v", errs)
	}
	if text, err := os.ReadFile(positions); string(text) != "[{" {
		t.Errorf("the position file holds %q (%v), want it unchanged", text, err)
	}
}

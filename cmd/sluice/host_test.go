package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

func TestServeReadsTheSettingsFileThatTheSystemdUnitNames(t *testing.T) {
	if !strings.Contains(systemdUnit, "\nConfigurationDirectory=sluice\n") || !strings.Contains(systemdUnit, "/etc/sluice/sluice.yaml") {
		t.Fatal("the unit does not name /etc/sluice/sluice.yaml through ConfigurationDirectory=")
	}
	dir := t.TempDir()
	t.Setenv("CONFIGURATION_DIRECTORY", dir)
	if got := serviceSettings(); got != "" {
		t.Errorf("without a file: got %q, want none", got)
	}
	path := filepath.Join(dir, "sluice.yaml")
	writeFile(t, path, "flush: sometimes\n")
	var out strings.Builder
	// The invalid --log-level ends the command even if the file is not read.
	code := run([]string{"serve", "--data", t.TempDir(), "--log-level", "none"}, &out, &out)
	if code != cli.ExitConfig || !strings.Contains(out.String(), "flush ("+path+")") {
		t.Errorf("exit %d, %q; want %d and the file's invalid setting", code, &out, cli.ExitConfig)
	}
}

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/config"
)

func TestTheAPIAnswersUnderTheMachinesNamesAndThoseGiven(t *testing.T) {
	machine, err := os.Hostname()
	if err != nil {
		t.Skip("this machine has no host name")
	}
	c, _, err := config.Read(config.Input{Flags: map[string]string{
		"http-hosts": "a.example, b.example.", "kafka": "127.0.0.1:9092", "kafka-advertise": "kafka.example:9092",
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{machine, "n1", "a.example", "b.example", "kafka.example"} {
		if got := httpHosts(c); !slices.Contains(got, want) {
			t.Errorf("hosts are %q, want %q among them", got, want)
		}
	}
	if _, _, err := config.Read(config.Input{Flags: map[string]string{"http-hosts": "http://a.example"}}); err == nil {
		t.Error("a URL was accepted as a host name")
	}
}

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
	if err := os.WriteFile(path, []byte("flush: sometimes\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	// The invalid --log-level ends the command even if the file is not read.
	code := run([]string{"serve", "--data", t.TempDir(), "--log-level", "none"}, &out, &out)
	if code != cli.ExitConfig || !strings.Contains(out.String(), "flush ("+path+")") {
		t.Errorf("exit %d, %q; want %d and the file's invalid setting", code, &out, cli.ExitConfig)
	}
}

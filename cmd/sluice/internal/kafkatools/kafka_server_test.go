//go:build long

package kafkatools

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestServerStopFindsOnlyWhatServerStartRuns(t *testing.T) {
	proc := t.TempDir()
	for pid, process := range map[string]struct{ namespace, commandLine string }{
		"self": {"host", "kafka-server-stop.sh "},
		"1":    {"host", "bin/kafka-server-start.sh server.properties "},
		"2":    {"host", "/sluice kafka-server-start server.properties "},
		"3":    {"container", "/sluice kafka-server-start server.properties "},
		"4":    {"host", "vi kafka-server-start "},
		"5":    {"host", "sluice serve "},
	} {
		dir := filepath.Join(proc, pid)
		if err := errors.Join(
			os.MkdirAll(dir+"/ns", 0o700),
			os.Symlink(process.namespace, dir+"/ns/pid"),
			os.WriteFile(dir+"/cmdline", []byte(strings.ReplaceAll(process.commandLine, " ", "\x00")), 0o600),
		); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := startedServers(proc); err != nil || !slices.Equal(got, []int{1, 2}) {
		t.Errorf("got %v and %v, want the processes 1 and 2", got, err)
	}
}

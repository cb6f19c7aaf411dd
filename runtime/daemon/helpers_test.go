package daemon_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// options are those of a quiet daemon without ports, in a new directory.
func options(t *testing.T) daemon.Options {
	c := config.Default()
	c.Dir = filepath.Join(t.TempDir(), "data")
	return daemon.Options{Config: c, Log: slog.New(slog.DiscardHandler)}
}

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Package connectors tests sources, sinks and Java plugins against real peers, and what comes over from Flume.
package connectors

import (
	"errors"
	"os"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

func appendToFile(t *testing.T, path, text string) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	harness.Must(t, err)
	_, err = file.WriteString(text)
	harness.Must(t, errors.Join(err, file.Close()))
}

// Package connectors tests sources, sinks and Java plugins against real peers, and what comes over from Flume.
package connectors

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

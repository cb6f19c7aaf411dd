// Package manual tests the README and the manual: their commands run, and their links and names exist.
package manual

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

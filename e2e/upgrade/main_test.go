// Package upgrade tests stores and nodes of each release with this build.
package upgrade

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

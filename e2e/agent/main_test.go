// Package agent tests one agent under kills, power cuts, damage and full disks, and the commands around it.
package agent

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

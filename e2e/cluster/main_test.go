// Package cluster tests several nodes: failures, scaling, backups and administration.
package cluster

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

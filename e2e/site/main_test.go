// Package site runs all features at once, with compressed time, a random operator and faults.
// README.md says how to run it, and how to extend it.
package site

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// Package upgrade opens what each release has written, and runs this build beside the last release.
// e2e/README.md says how the stored data is recorded.
package upgrade

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// Package kafka tests Kafka's own clients and tools against sluice.
package kafka

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

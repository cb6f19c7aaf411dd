package s3_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	backend "github.com/sluicehq/sluice/actors/sink/internal/file/s3"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Both nodes have the same staging directory, in which the suite must find no file.
func TestAnotherNodeContinuesAtEveryCallAndRequest(t *testing.T) {
	backend.RetryAtOnce(t)
	for name, start := range map[string]func(*testing.T) bucket{"fake": fakeBucket, "SeaweedFS": realBucket} {
		t.Run(name, func(t *testing.T) {
			tier.Long(t)
			b := start(t)
			backendtest.FailOverAtEveryCall(t, b.destination)
			t.Run("widen", func(t *testing.T) {
				tier.Full(t)
				backendtest.WidenAtEveryCall(t, b.destination, true)
			})
		})
	}
}

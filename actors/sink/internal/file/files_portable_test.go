package file_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAnotherNodeContinuesAtAnyCall(t *testing.T) {
	tier.Long(t)
	backendtest.FailOverAtEveryCall(t, localDestination)
}

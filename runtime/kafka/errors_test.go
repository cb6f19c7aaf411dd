package kafka

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/persistence"
)

// A node still answers for a moment after a failed fsync. Producers must retry at the next leader.
func TestAStoppedStoreIsARetriableError(t *testing.T) {
	got := kerr.ErrorForCode(codeOf(fmt.Errorf("%w: %w", persistence.ErrStopped, syscall.EIO)))
	if got != kerr.KafkaStorageError {
		t.Errorf("got %v, want %v", got, kerr.KafkaStorageError)
	}
}

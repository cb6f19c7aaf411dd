package s3

import (
	"testing"
	"time"
)

// RetryAtOnce shortens the backoff for a test that does not run in parallel.
func RetryAtOnce(t *testing.T) {
	before := retry
	retry.Min, retry.Max = time.Millisecond, time.Millisecond
	t.Cleanup(func() { retry = before })
}

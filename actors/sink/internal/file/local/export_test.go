package local

import (
	"syscall"
	"testing"
)

// LockAs has files locked by lock until t ends.
func LockAs(t *testing.T, lock func(fd, how int) error) {
	flock = lock
	t.Cleanup(func() { flock = syscall.Flock })
}

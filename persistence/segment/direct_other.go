//go:build !linux

package segment

import (
	"errors"
)

// Only on Linux do writes pass the page cache by.

const openDirect = 0

func takeStage() ([]byte, error) { return nil, errors.ErrUnsupported }
func returnStage([]byte)         {}

// ReleaseIdleStages does nothing where there are no direct writes.
func ReleaseIdleStages() {}

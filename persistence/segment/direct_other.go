//go:build !linux

package segment

import (
	"errors"
	"os"
)

// Only on Linux do writes pass the page cache by.

const openDirect = 0

func takeStage() ([]byte, error)                { return nil, errors.ErrUnsupported }
func returnStage([]byte)                        {}
func writeBlocks(*os.File, []byte, int64) error { return errors.ErrUnsupported }

// ReleaseIdleStages does nothing where there are no direct writes.
func ReleaseIdleStages() {}

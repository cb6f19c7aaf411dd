//go:build !linux

package segment

import (
	"errors"
	"os"
)

// Only Linux sends from the page cache.
func canZeroCopy() error { return errors.ErrUnsupported }

func stampOf(*os.File) (stamp, error)                 { return stamp{}, errors.ErrUnsupported }
func mmap(*os.File, int64, int64) ([]byte, error)     { return nil, errors.ErrUnsupported }
func munmap([]byte)                                   {}
func resident([]byte, int64, int64) bool              { return false }
func sendfile(int, *os.File, int64, int) (int, error) { return 0, errors.ErrUnsupported }
func evict(*os.File, int64) bool                      { return true }
func cached(*os.File, int64, int64) bool              { return false }
func dropCached(*os.File, int64, int64)               {}

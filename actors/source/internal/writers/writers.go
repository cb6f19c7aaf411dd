// Package writers finds out whether a process has a file open for writing.
package writers

import (
	"os"

	"github.com/sluicehq/sluice/internal/filelease"
)

// State is what is known of the processes that write a file.
type State int

const (
	Unknown State = iota
	None
	Open
	Created // by an open that has not written yet, or by a hard link
)

// Probe asks the kernel; see filelease.HasWriter.
func Probe(f *os.File) State {
	switch open, known := filelease.HasWriter(f); {
	case !known:
		return Unknown
	case open:
		return Open
	}
	return None
}

// Package storedir recognizes a store's directories and follows pointers to them, for code that does not link the store.
package storedir

import (
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
)

// MachineDir holds pointers to all of a user's stores. It outlasts a reboot, and every user can write to it.
const MachineDir = "/var/tmp"

const (
	pointerPrefix   = "sluice store at "
	pointerBytesMax = 8 << 10
	pointerHopsMax  = 4
)

// Pointer returns the content of a file that stands for the store in dir.
func Pointer(dir string) []byte { return []byte(pointerPrefix + dir + "\n") }

// Follow returns the path in the pointer at path, or path itself if that is no pointer.
func Follow(path string) string {
	for range pointerHopsMax {
		text, _ := bounded.ReadRegular(path, pointerBytesMax) // whoever opens path reports the error
		to, ok := strings.CutPrefix(strings.TrimSuffix(string(text), "\n"), pointerPrefix)
		if !ok {
			break
		}
		path = to
	}
	return path
}

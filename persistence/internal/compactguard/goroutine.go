package compactguard

import (
	"regexp"
	"runtime/debug"
)

var goroutineIDs = regexp.MustCompile(`(?s)^goroutine (\d+)(?:.*?\ncreated by \S+ in goroutine (\d+))?`)

// goroutines returns the ids of the caller and of its creator. Nothing else ties a
// subcompaction's log line to the write of the MANIFEST, and several compactions run at once.
func goroutines() (self, creator string) {
	m := goroutineIDs.FindSubmatch(debug.Stack())
	if m == nil {
		return "", ""
	}
	return string(m[1]), string(m[2])
}

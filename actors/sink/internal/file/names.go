package file

import (
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// checkNamePart refuses a property whose text becomes part of file names and would
// make every one of them fail.
func checkNamePart(s topologies.Settings, property string) {
	switch text := s.String(property); {
	case strings.ContainsRune(text, 0):
		s.Fail(property, "a file name cannot contain a NUL character")
	case !filepath.IsLocal(strings.TrimLeft(text, "/") + "x"):
		s.Fail(property, "it must not point outside the sink's directory")
	}
}

// hasLongName says whether an element of path is too long for a file system.
func hasLongName(path string) bool {
	for name := range strings.SplitSeq(path, "/") {
		if len(name) > nameMax {
			return true
		}
	}
	return false
}

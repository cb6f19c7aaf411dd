package differences

import (
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
)

// utf8Files has the lines of those configuration files that are valid UTF-8, by name.
type utf8Files map[string][]string

func utf8FilesOf(files []flume.File) utf8Files {
	lines := utf8Files{}
	for _, f := range files {
		if utf8.Valid(f.Data) {
			lines[f.Name] = strings.Split(string(textfile.Clean(f.Data)), "\n")
		}
	}
	return lines
}

// hasUTF8 reports whether the property at key is written with a multibyte character.
func (f utf8Files) hasUTF8(key topologies.Pos) bool {
	lines := f[key.File]
	for i := key.Line - 1; i >= 0 && i < len(lines); i++ {
		if !isASCII(lines[i]) {
			return true
		}
		if !strings.HasSuffix(lines[i], `\`) {
			break
		}
	}
	return false
}

func isASCII(text string) bool { return utf8.RuneCountInString(text) == len(text) }

// Package shellword quotes the arguments of commands that messages suggest.
package shellword

import (
	"regexp"
	"strings"
)

var plain = regexp.MustCompile(`^[\w./:@%+=,-]+$`)

// Quote returns what a POSIX shell reads as the one word s.
func Quote(s string) string {
	if plain.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

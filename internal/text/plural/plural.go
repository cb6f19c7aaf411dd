// Package plural puts a number and its noun into a message.
package plural

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

// Count returns "1 topic" or "2 topics".
func Count[N int | int16 | int32 | int64 | uint64](n N, noun string) string {
	return Irregular(n, noun, noun+"s")
}

// Irregular is Count where adding an "s" is wrong: "1 host needs" or "2 hosts need".
func Irregular[N int | int16 | int32 | int64 | uint64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// WithCommas is Count for large numbers: "1,204 records".
func WithCommas(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return humanize.Comma(n) + " " + noun
}

// Some names the first few: "a, b and 3 more".
func Some(names []string, most int) string {
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

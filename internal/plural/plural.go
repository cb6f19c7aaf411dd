// Package plural puts a number and its noun into a message.
package plural

import "fmt"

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

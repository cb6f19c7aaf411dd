// Package javamap gives the iteration order of a java.util.HashMap, on which some of Flume's
// behaviour depends.
package javamap

import (
	"slices"
	"unicode/utf16"
)

// Keys returns the order of a default HashMap into which keys were put one by one.
func Keys(keys []string) []string { return Order(keys, Grown(len(keys))) }

// Grown is the size of the table of a default HashMap into which n entries were put one by one.
func Grown(n int) int {
	size := 16
	for n > size*3/4 {
		size *= 2
	}
	return size
}

// Order returns keys in the order of a HashMap with a table of size buckets.
func Order(keys []string, size int) []string {
	bucket := func(s string) int {
		var h uint32
		for _, unit := range utf16.Encode([]rune(s)) { // Java counts UTF-16 units
			h = 31*h + uint32(unit)
		}
		return int(h^h>>16) & (size - 1)
	}
	out := slices.Clone(keys)
	slices.SortStableFunc(out, func(a, b string) int { return bucket(a) - bucket(b) })
	return out
}

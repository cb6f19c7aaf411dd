// Package javalib reproduces the parts of Java's class library that show in Flume's behaviour: the
// order of a HashMap, system properties, the text of a double, and the names of zones, days and months.
package javalib

import (
	"math"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// MapKeys returns the order of a default HashMap into which keys were put one by one.
func MapKeys(keys []string) []string { return MapOrder(keys, MapTableSize(len(keys))) }

// MapTableSize is the size of the table of a default HashMap into which n entries were put one by one.
func MapTableSize(n int) int {
	size := 16
	for n > size*3/4 {
		size *= 2
	}
	return size
}

// MapOrder returns keys in the order of a HashMap with a table of size buckets.
func MapOrder(keys []string, size int) []string {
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

// BuiltInProperty returns the value that a property has where no -D option sets it.
func BuiltInProperty(name string) (string, bool) {
	var found string
	var err error
	switch name {
	case "user.home":
		found, err = os.UserHomeDir()
	case "user.name":
		var u *user.User
		if u, err = user.Current(); err == nil {
			found = u.Username
		}
	case "user.dir":
		found, err = os.Getwd()
	case "java.io.tmpdir":
		found = "/tmp" // whatever TMPDIR says
	case "file.separator":
		found = "/"
	}
	return found, err == nil && found != ""
}

// Double writes a number as Java's Double.toString does: 1024.0, and 1.0E7 from there
// on; below a thousandth, 1.0E-4.
func Double(v float64) string { return floating(v, 64) }

// Float is Java's Float.toString.
func Float(v float32) string { return floating(float64(v), 32) }

func floating(v float64, bits int) string {
	switch size := math.Abs(v); {
	case math.IsNaN(v):
		return "NaN"
	case math.IsInf(v, 1):
		return "Infinity"
	case math.IsInf(v, -1):
		return "-Infinity"
	case size != 0 && (size < 1e-3 || size >= 1e7):
		text := strconv.FormatFloat(v, 'E', -1, bits)
		if !strings.Contains(text, ".") { // Java takes the nearest two digits: 4.9E-324, not 5.0E-324
			text = strconv.FormatFloat(v, 'E', 1, bits)
		}
		digits, exponent, _ := strings.Cut(text, "E")
		n, _ := strconv.Atoi(exponent)
		return digits + "E" + strconv.Itoa(n)
	}
	return withPoint(strconv.FormatFloat(v, 'f', -1, bits))
}

func withPoint(digits string) string {
	if strings.Contains(digits, ".") {
		return digits
	}
	return digits + ".0"
}

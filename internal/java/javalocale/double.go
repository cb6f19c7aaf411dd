package javalocale

import (
	"math"
	"strconv"
	"strings"
)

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

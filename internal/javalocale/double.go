package javalocale

import (
	"strconv"
	"strings"
)

// Double writes a number that is not negative as Java's Double.toString does:
// 1024.0, and 1.0E7 from there on; below a thousandth, 1.0E-4.
func Double(v float64) string {
	if v != 0 && (v < 1e-3 || v >= 1e7) {
		digits, exponent, _ := strings.Cut(strconv.FormatFloat(v, 'E', -1, 64), "E")
		n, _ := strconv.Atoi(exponent)
		return withPoint(digits) + "E" + strconv.Itoa(n)
	}
	return withPoint(strconv.FormatFloat(v, 'f', -1, 64))
}

func withPoint(digits string) string {
	if strings.Contains(digits, ".") {
		return digits
	}
	return digits + ".0"
}

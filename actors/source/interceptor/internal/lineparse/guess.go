package lineparse

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

const (
	// wholeMax is 2^53. Beyond it, readers that use doubles merge neighbouring ids.
	wholeMax = "9007199254740992"
	// A double keeps all numbers of surelyExactDigits, and none of more than exactDigitsMax.
	surelyExactDigits = 15
	exactDigitsMax    = 17
)

// isPlainNumber reports whether text is a number that loses nothing but trailing zeros as a double.
// 007, +49, -0 and 1e5 may be codes.
func isPlainNumber(text []byte) bool {
	s := strings.TrimPrefix(view(text), "-")
	n := leadingDigits(s)
	switch {
	case n == 0 || n > len(wholeMax) || n > 1 && s[0] == '0' || string(text) == "-0":
		return false
	case n == len(s):
		return n < len(wholeMax) || s <= wholeMax
	case s[n] != '.' || n+1 == len(s) || leadingDigits(s[n+1:]) != len(s)-n-1:
		return false
	}
	return len(s)-1 <= surelyExactDigits || fitsDouble(s)
}

// isScientific reports whether text is a number as programs print very small and large ones: 1e-05,
// 2.5E+07 or 1.0E7. A hexadecimal id has neither a point nor a sign.
func isScientific(text []byte) bool {
	if leadingDigits(strings.TrimPrefix(view(text), "-")) != 1 {
		return false
	}
	at := bytes.IndexAny(text, "eE")
	if at < 0 || !isPlainNumber(text[:at]) || !bytes.ContainsAny(text[1:], ".+-") || !jsonscan.Valid(text) {
		return false
	}
	x, err := strconv.ParseFloat(view(text), 64)
	return err == nil && x != 0
}

// fitsDouble takes a fraction without a sign.
func fitsDouble(fraction string) bool {
	fraction = strings.TrimRight(fraction, "0")
	significant := strings.TrimLeft(fraction, "0.")
	if len(significant)-strings.Count(significant, ".") > exactDigitsMax {
		return false
	}
	x, err := strconv.ParseFloat(fraction, 64)
	_, decimals, _ := strings.Cut(fraction, ".")
	var printed [32]byte
	return err == nil && string(strconv.AppendFloat(printed[:0], x, 'f', len(decimals), 64)) == strings.TrimSuffix(fraction, ".")
}

func leadingDigits(s string) int { return len(s) - len(strings.TrimLeft(s, "0123456789")) }

// fractions remembers, by field, what tells a version 1.10 from a price of 1.10. It has at most fieldsMax entries.
type fractions map[string]*fractionsOfField

type fractionsOfField struct {
	identifier, money bool // by its name
	// short has bit n if the field had a value such as n.9. No formatter writes both that and n.10.
	short uint64
}

// isNumber reports whether a field's text, which isPlainNumber, is none whose trailing zero matters.
func (all fractions) isNumber(name string, text []byte) bool {
	whole, decimals, isFraction := bytes.Cut(text, []byte("."))
	if !isFraction {
		return true
	}
	endsInZero := decimals[len(decimals)-1] == '0'
	if !endsInZero && len(decimals) > 1 {
		return true
	}
	f := all[name]
	if f == nil {
		if len(all) == fieldsMax {
			clear(all)
		}
		f = &fractionsOfField{identifier: isIdentifier(name), money: isMoney(name)}
		all[strings.Clone(name)] = f
	}
	var bit uint64
	if n, err := strconv.Atoi(view(whole)); err == nil && n >= 0 && !f.money {
		bit = 1 << n
	}
	if !endsInZero {
		f.short |= bit
		return true
	}
	return !f.identifier && (len(decimals) == 1 || f.short&bit == 0)
}

var (
	identifierWords = []string{"id", "ver", "rev", "revision", "release", "build", "zip", "sku", "section", "chapter", "firmware", "tag"}
	// identifierEnds also count at the end of a word, as in zipcode.
	identifierEnds = []string{"version", "code"}
	numberWords    = []string{"number", "num", "no", "nr", "name"}
	moneyWords     = []string{"price", "amount", "total", "subtotal", "cost", "fee", "tax", "balance", "discount", "revenue"}
)

// isIdentifier goes by a name's last word: app_version is one, and build_seconds is not.
func isIdentifier(name string) bool {
	rest, word := cutLastWord(name)
	if hasWord(numberWords, word) {
		_, word = cutLastWord(rest)
	}
	endsWith := func(end string) bool {
		return len(word) >= len(end) && strings.EqualFold(word[len(word)-len(end):], end)
	}
	return hasWord(identifierWords, word) || slices.ContainsFunc(identifierEnds, endsWith)
}

func isMoney(name string) bool {
	for word := ""; name != ""; {
		if name, word = cutLastWord(name); hasWord(moneyWords, word) {
			return true
		}
	}
	return false
}

func hasWord(words []string, word string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return strings.EqualFold(w, word) })
}

// cutLastWord knows snake_case, camelCase and spaces.
func cutLastWord(name string) (rest, word string) {
	name = strings.TrimRightFunc(name, func(r rune) bool { return r > unicode.MaxASCII || !isLetter(byte(r)) })
	isLower := func(i int) bool { return name[i] >= 'a' }
	start := len(name)
	for start > 0 && isLetter(name[start-1]) && (start == len(name) || isLower(start) || !isLower(start-1)) {
		start--
	}
	return name[:start], name[start:]
}

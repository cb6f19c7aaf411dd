package redaction

import (
	"slices"
	"unicode"
	"unicode/utf8"
)

// atNumbers is a detector that tries end at each run of digits. end returns where a match that
// begins there ends, or 0.
func atNumbers(end func(text []byte, i int) int, as form) detector {
	return func(found []match, text []byte) []match {
		for i := 0; i < len(text); i++ {
			if !isDigit(text[i]) {
				continue
			}
			if e := end(text, i); e > 0 {
				found = note(found, match{i, e, as})
			}
			i = endOfDigits(text, i)
		}
		return found
	}
}

func endOfDigits(text []byte, i int) int {
	for i < len(text) && isDigit(text[i]) {
		i++
	}
	return i
}

// card returns the end of the longest card number at text[i:], or 0. The issuer's prefix is
// checked too, as one timestamp in ten passes the Luhn check.
func card(text []byte, i int) (end int) {
	mastercard2 := text[i] == '2' && byteAt(text, i+1) >= '2' && byteAt(text, i+1) <= '7'
	if (text[i] < '3' || text[i] > '6') && !mastercard2 {
		return 0
	}
	var buf [19]byte
	for digits, groupMin := buf[:0], 4; ; groupMin = 3 {
		next := endOfDigits(text, i)
		if next-i < groupMin || len(digits)+next-i > len(buf) {
			return end
		}
		if digits = append(digits, text[i:next]...); len(digits) >= 13 && (!mastercard2 || len(digits) >= 16) && luhn(digits) {
			end = next
		}
		c, size := separatorAt(text, next)
		if c == 0 {
			return end
		}
		i = next + size
	}
}

func luhn(digits []byte) bool {
	sum := 0
	for i, c := range digits {
		d := int(c - '0')
		if (len(digits)-i)%2 == 0 {
			d = 2*d/10 + 2*d%10
		}
		sum += d
	}
	return sum%10 == 0
}

// phones finds numbers by their shape. Ten bare digits are not one: they are as often a time.
func phones(found []match, text []byte) []match {
	for i := 0; i < len(text); i++ {
		if !isDigit(text[i]) {
			continue
		}
		start, end := i, 0
		switch before := byteAt(text, i-1); {
		case before == '+':
			if start, end = i-1, international(text, i); end == 0 && text[i] != '0' { // else an offset from UTC
				end = national(text, i, false)
			}
		case before == '(' && byteAt(text, endOfDigits(text, i)) == ')':
			if start, end = i-1, national(text, i, true); end == 0 {
				start, end = i, national(text, i, false)
			}
		case !isLetter(before) && (before != '-' || text[i] != '0'):
			end = national(text, i, false)
		}
		if end > 0 {
			found = note(found, match{start, end, digitsOnly})
		}
		i = endOfDigits(text, i)
	}
	return found
}

// separatorAt returns the space, dash or dot at text[i:] and its length, or zeros. Unicode's other
// spaces and dashes count as ASCII's: web pages keep a number on one line with no-break ones.
func separatorAt(text []byte, i int) (c byte, size int) {
	if c = byteAt(text, i); c == ' ' || c == '-' || c == '.' {
		return c, 1
	}
	if c < utf8.RuneSelf {
		return 0, 0
	}
	switch r, size := utf8.DecodeRune(text[i:]); {
	case unicode.Is(unicode.Zs, r):
		return ' ', size
	case unicode.Is(unicode.Pd, r):
		return '-', size
	}
	return 0, 0
}

// international returns the end of the 8 to 15 digits after a plus sign, or 0.
func international(text []byte, i int) (end int) {
	if text[i] == '0' {
		return 0
	}
	for digits := 0; ; {
		next := endOfDigits(text, i)
		if digits += next - i; next == i || digits > 15 {
			return end
		}
		if digits >= 8 {
			end = next
		}
		if i = next; byteAt(text, i) == ')' {
			i++
		}
		_, size := separatorAt(text, i)
		if i += size; byteAt(text, i) == '(' {
			i++
		}
	}
}

// national returns the end of a number without a country code, or 0. Its groups have the same
// separator, except after an area code in parentheses.
func national(text []byte, start int, parentheses bool) (end int) {
	var buf [6]int
	groups, digits, separator := buf[:0], 0, byte(0)
	for i := start; len(groups) < len(buf); {
		next := endOfDigits(text, i)
		if next == i {
			break
		}
		groups, digits = append(groups, next-i), digits+next-i
		if !isLetter(byteAt(text, next)) && (!parentheses || len(groups) > 1) && isNational(text[start], byteAt(text, start+1), groups, digits) {
			end = next
		}
		switch c, size := separatorAt(text, next); {
		case parentheses && len(groups) == 1:
			_, size = separatorAt(text, next+1)
			i = next + 1 + size
		case c != 0 && (separator == 0 || separator == c):
			i, separator = next+size, c
		default:
			return end
		}
	}
	return end
}

func isNational(first, second byte, groups []int, digits int) bool {
	switch first {
	case '0': // a trunk prefix: 020 7946 0958, 010-12345678, 01 23 45 67 89
		return second != '0' && len(groups) > 1 && 10 <= digits && digits <= 12 && groups[0] <= 5 && slices.Min(groups) >= 2
	case '1': // a Chinese mobile number
		return second >= '3' && (slices.Equal(groups, []int{11}) || slices.Equal(groups, []int{3, 4, 4}))
	}
	return slices.Equal(groups, []int{3, 3, 4}) // North America
}

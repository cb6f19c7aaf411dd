package redaction

import (
	"bytes"
	"net/netip"
	"slices"
	"unicode"
	"unicode/utf8"
)

// match is text[start:end].
type match struct {
	start, end int
	form       form
}

// detector appends the matches in text to found. They may overlap. Its time is linear in the text.
type detector func(found []match, text []byte) []match

// matchesMax bounds the matches in one body, and with them memory and the size of the result.
const matchesMax = 100_000

// note appends m, unless there are too many already.
func note(found []match, m match) []match {
	if len(found) > matchesMax {
		return found
	}
	return append(found, m)
}

var detectors = map[string]detector{
	"email": emails,
	"card":  atNumbers(card, digitsOnly),
	"phone": phones,
	"ipv4":  atNumbers(ipv4, ipAddress),
	"ipv6":  ipv6s,
}

func isDigit(c byte) bool  { return c-'0' <= 9 }
func isLetter(c byte) bool { return (c|0x20)-'a' < 26 }
func isAlnum(c byte) bool  { return isDigit(c) || isLetter(c) }
func isHex(c byte) bool    { return isDigit(c) || (c|0x20)-'a' < 6 }

// byteAt is text[i], or 0 outside the text.
func byteAt(text []byte, i int) byte {
	if i < 0 || i >= len(text) {
		return 0
	}
	return text[i]
}

// encodedAt is @ in a URL.
var encodedAt = []byte("%40")

func emails(found []match, text []byte) []match {
	floor := 0 // after the previous at sign
	for i, c := range text {
		if c != '@' && (c != '%' || !bytes.HasPrefix(text[i:], encodedAt)) {
			continue
		}
		domain := i + 1
		if c == '%' {
			domain = i + len(encodedAt)
		}
		if start, end := floor+localPart(text[floor:i]), domain+domainName(text[domain:]); start < i && end > domain {
			found = note(found, match{start, end, lowerCase})
		}
		floor = domain
	}
	return found
}

// firstCJK is where the scripts begin that put no spaces around an address.
const firstCJK = 0x2e80

func inWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) }

// localPart is where the part of an address that ends with text begins.
func localPart(text []byte) int {
	start := len(text)
	last, _ := utf8.DecodeLastRune(text)
	for start > 0 {
		r, size := utf8.DecodeLastRune(text[:start])
		if word := inWord(r) && (r < firstCJK || last >= firstCJK); !word && !bytes.ContainsRune([]byte("._%+-'"), r) {
			break
		}
		start -= size
	}
	return len(text) - len(bytes.TrimLeft(text[start:], ".'"))
}

// domainName is the length of the domain that text begins with, or 0. Its last label is not the
// first, begins with a letter and has two bytes or more.
func domainName(text []byte) (end int) {
	for i, labels := 0, 0; ; i, labels = i+1, labels+1 {
		start := i
		first, _ := utf8.DecodeRune(text[i:])
		for i < len(text) {
			r, size := utf8.DecodeRune(text[i:])
			if r != '-' && (!inWord(r) || r >= firstCJK && first < firstCJK) {
				break
			}
			i += size
		}
		if labels > 0 && i-start >= 2 && unicode.IsLetter(first) {
			end = i
		}
		if i == start || byteAt(text, i) != '.' {
			return end
		}
	}
}

// ipv4 returns the end of the address at text[i:], or 0.
func ipv4(text []byte, i int) int {
	for octet := 1; ; octet++ {
		end := endOfDigits(text, i)
		if end == i || end-i > 3 || end-i == 3 && string(text[i:end]) > "255" {
			return 0
		}
		if octet == 4 {
			return end
		}
		if byteAt(text, end) != '.' {
			return 0
		}
		i = end + 1
	}
}

// ipv6RunMax is the longest address, with a label before it and a port after it.
const ipv6RunMax = 96

func ipv6s(found []match, text []byte) []match {
	inRun := func(c byte) bool { return isHex(c) || c == ':' || c == '.' }
	for end := 0; ; {
		colon := bytes.IndexByte(text[end:], ':')
		if colon < 0 {
			return found
		}
		start := end + colon
		for end = start; inRun(byteAt(text, end)); {
			end++
		}
		for inRun(byteAt(text, start-1)) {
			start--
		}
		run := text[start:end]
		if len(run) <= ipv6RunMax && (bytes.Contains(run, []byte("::")) || bytes.Count(run, []byte(":")) >= 6) {
			if m, ok := ipv6Within(text, start, end); ok {
				found = note(found, m)
			}
		}
	}
}

// ipv6Within finds the address in a run of hexadecimal digits, colons and dots. The run may have
// more at its ends: "c:" of "src:", a port, a full stop.
func ipv6Within(text []byte, start, end int) (match, bool) {
	run := text[start:end]
	starts := [...]int{start, start + bytes.IndexAny(run, ":.") + 1}
	ends := [...]int{end, start + len(bytes.TrimRight(run, ".")), start + bytes.LastIndexByte(run, '.'), start + bytes.LastIndexByte(run, ':')}
	for _, from := range starts {
		for _, to := range ends {
			if to <= from || isAlnum(byteAt(text, from-1)) || isAlnum(byteAt(text, to)) || !bytes.ContainsAny(text[from:to], "0123456789") {
				continue
			}
			if _, err := netip.ParseAddr(string(text[from:to])); err == nil {
				return match{from, to, ipAddress}, true
			}
		}
	}
	return match{}, false
}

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

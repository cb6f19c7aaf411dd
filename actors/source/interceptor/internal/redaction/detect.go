package redaction

import (
	"bytes"
	"net/netip"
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

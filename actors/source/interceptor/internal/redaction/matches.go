package redaction

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
)

// matchesIn returns what must be replaced in a text without JSON escapes. The result is valid
// until the next search.
func (s *search) matchesIn(text []byte) []match {
	all := s.matches[:0]
	if start, _ := nextColour(text, 0); start < len(text) {
		s.uncoloured = appendUncoloured(s.uncoloured[:0], text)
		all = s.joined(s.appendMatches(all, s.uncoloured))
		moveToColoured(all, text)
	}
	// A colour may be all that parts two words, so the text is also searched as it is.
	return s.joined(s.appendMatches(all, text))
}

func (s *search) appendMatches(found []match, text []byte) []match {
	found = s.detect(found, text)
	if s.fields.empty() && !s.hidden.searching {
		return found
	}
	marks := marksOf(text)
	found = s.assigned(found, text, marks)
	if s.hidden.searching {
		found = s.hidden.copies(found, text, s.place)
	}
	if marks&encoded != 0 {
		found = s.inEncoded(found, text)
	}
	return found
}

// assigned appends the values that text gives to named fields, and notes them as hidden.
func (s *search) assigned(found []match, text []byte, has marks) []match {
	before := len(found)
	if has&assigns != 0 {
		found = s.fields.assignments(found, text, s.quotesLost)
	}
	if has&tagged != 0 {
		found = s.fields.elements(found, text)
	}
	if has&dashed != 0 {
		found = s.fields.options(found, text, s.quotesLost)
	}
	for _, m := range found[before:] {
		s.hidden.note(text[m.start:m.end])
	}
	return found
}

// inEncoded appends the values of fields and the copies that show once text is decoded.
func (s *search) inEncoded(found []match, text []byte) []match {
	s.plain = appendDecoded(s.plain[:0], text)
	if len(s.plain) < len(text) {
		before := len(found)
		found = s.assigned(found, s.plain, marksOf(s.plain))
		s.tooMany = s.tooMany || len(found) > matchesMax
		found = found[:before+len(join(found[before:]))]
		moveToEncoded(found[before:], text)
	}
	if s.hidden.searching {
		before := len(found)
		found = s.hidden.copies(found, s.plain, s.place)
		moveToEncoded(found[before:], text)
	}
	return found
}

// detect appends the personal data in text to found.
func (s *search) detect(found []match, text []byte) []match {
	for _, d := range s.detectors {
		found = d(found, text)
	}
	if len(found) == 0 || len(found) > matchesMax {
		return found
	}
	return slices.DeleteFunc(found, func(m match) bool { return m.form == digitsOnly && withinID(text, m) })
}

// The lengths of random ids: a trace id or hash, and a UUID.
const (
	hexIDMin = 32
	hexIDMax = 128
	uuidSize = 36
)

// withinID reports whether the digits of m are part of a random id. Some of those pass for a card
// or phone number, and masking would make them equal.
func withinID(text []byte, m match) bool {
	for start := max(0, m.end-uuidSize); start <= m.start && start+uuidSize <= len(text); start++ {
		if isUUID(text[start : start+uuidSize]) {
			return true
		}
	}
	start, end := m.start, m.start
	for isHex(byteAt(text, start-1)) && end-start <= hexIDMax {
		start--
	}
	for isHex(byteAt(text, end)) && end-start <= hexIDMax {
		end++
	}
	return end >= m.end && hexIDMin <= end-start && end-start <= hexIDMax && bytes.ContainsAny(text[start:end], "abcdefABCDEF")
}

func isUUID(text []byte) bool {
	for i, c := range text {
		dash := i == 8 || i == 13 || i == 18 || i == 23
		if dash && c != '-' || !dash && !isHex(c) {
			return false
		}
	}
	return true
}

// joined is join for all matches of a text.
func (s *search) joined(all []match) []match {
	s.matches, s.tooMany = all, s.tooMany || len(all) > matchesMax
	return join(all)
}

// join sorts matches in place. Overlapping ones are joined, so that no part of either shows.
func join(all []match) []match {
	if len(all) < 2 {
		return all
	}
	slices.SortFunc(all, func(a, b match) int { return cmp.Or(a.start-b.start, b.end-a.end, int(a.form-b.form)) })
	joined := all[:1]
	for _, m := range all[1:] {
		switch last := &joined[len(joined)-1]; {
		case m.start >= last.end:
			joined = append(joined, m)
		case m.end > last.end:
			last.end, last.form = m.end, verbatim
		}
	}
	return joined
}

const (
	// keyMin keeps the key from being guessed along with a value: there are few phone numbers.
	keyMin     = 16
	keyFileMax = 64 << 10
	maskMax    = 64
	hashBytes  = 16
)

// form says how a value is normalised before it is hashed, so that its spellings get one hash.
// Of matches with the same extent, the one with the first form counts.
type form int

const (
	named form = iota // verbatim, as the value of a field or header
	lowerCase
	digitsOnly
	ipAddress
	verbatim
)

// replacer makes the text that takes a value's place. That text needs no escaping in JSON.
type replacer struct {
	mask    string
	mac     hash.Hash // nil: mask
	scratch []byte
	marking bool // while a dead letter is redacted
}

// hashedMark precedes the hash of a named value in a dead letter, so that a redrive does not
// hash the hash.
const hashedMark = "hashed:"

var markedHash = regexp.MustCompile(fmt.Sprintf("^%s[0-9a-f]{%d}$", hashedMark, 2*hashBytes))

func isMarkedHash(value []byte) bool {
	return len(value) == len(hashedMark)+2*hashBytes && markedHash.Match(value)
}

func newReplacer(s topologies.Settings) (*replacer, error) {
	r := &replacer{mask: s.String("mask")}
	if len(r.mask) > maskMax || strings.ContainsFunc(r.mask, func(c rune) bool { return c == '"' || c == '\\' || unicode.IsControl(c) }) {
		s.Fail("mask", fmt.Sprintf("must be at most %d bytes without quotes, backslashes or control characters, so that JSON stays valid", maskMax))
	}
	if !strings.EqualFold(strings.TrimSpace(s.String("mode")), "hash") {
		if keys := s.Keys("hash."); len(keys) > 0 {
			s.Fail("hash."+keys[0], "needs mode = hash")
		}
		return r, s.Err()
	}
	property, key := "hash.secret", []byte(s.String("hash.secret"))
	switch {
	case s.Has("hash.secret") == s.Has("hash.keyFile"):
		s.Fail("mode", "hash needs a key: set either hash.keyFile or hash.secret")
		return nil, s.Err()
	case s.Has("hash.keyFile"):
		var err error
		property = "hash.keyFile"
		if key, err = readKey(s.Path(property)); errors.Is(err, os.ErrNotExist) {
			v, _ := s.Value(property)
			return nil, fmt.Errorf("%s (%s): %w", property, v.Pos, err) // only a warning where a file is validated
		} else if err != nil {
			s.Fail(property, err.Error())
			return nil, s.Err()
		}
	case bytes.Contains(key, []byte("${")):
		s.Fail(property, "holds a reference that was not resolved, which would be a key that anyone can read")
	}
	if len(key) < keyMin {
		s.Fail(property, fmt.Sprintf("the key is shorter than %d bytes; make one with: openssl rand -hex 32", keyMin))
	}
	r.mac = hmac.New(sha256.New, key)
	return r, s.Err()
}

// readKey returns a file's text without the white space around it, which editors add.
func readKey(path string) ([]byte, error) {
	key, err := textfile.ReadRegular(path, keyFileMax)
	return bytes.TrimSpace(key), err
}

func (r *replacer) append(dst, value []byte, as form) []byte {
	if r.mac == nil {
		return append(dst, r.mask...)
	}
	if as == named && r.marking {
		dst = append(dst, hashedMark...)
	}
	if as == named && isMarkedHash(value) {
		return append(dst, value[len(hashedMark):]...)
	}
	r.scratch = normalise(r.scratch[:0], value, as)
	r.mac.Reset()
	r.mac.Write(r.scratch)
	r.scratch = r.mac.Sum(r.scratch[:0])
	return hex.AppendEncode(dst, r.scratch[:hashBytes])
}

func normalise(dst, value []byte, as form) []byte {
	switch as {
	case lowerCase:
		if local, domain, ok := bytes.Cut(value, encodedAt); ok {
			return appendLower(append(appendLower(dst, local), '@'), domain)
		}
		return appendLower(dst, value)
	case digitsOnly:
		for _, c := range value {
			if isDigit(c) {
				dst = append(dst, c)
			}
		}
		return dst
	case ipAddress:
		if addr, err := netip.ParseAddr(string(value)); err == nil {
			return addr.Unmap().AppendTo(dst)
		}
	case verbatim, named:
	}
	return append(dst, value...)
}

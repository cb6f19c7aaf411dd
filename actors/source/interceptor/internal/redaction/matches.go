package redaction

import (
	"bytes"
	"cmp"
	"slices"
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

package http

import (
	"bytes"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// text reads a string, with or without quotes, a number or a word, and says
// where its content lies now. It is none for null.
func (j *jsonEvents) text() (piece, error) {
	if j.at >= len(j.b) {
		return none, j.errorf("unexpected end of input")
	}
	if c := j.b[j.at]; c == '"' || c == '\'' {
		j.at++
		if start := j.at; start+8 <= j.escape {
			if n := jsonscan.IndexInWord(j.b[start:], c); n < 8 {
				j.at += n + 1
				return piece{start, start + n}, nil
			}
		}
		return j.quoted(c)
	}
	if j.literalIs("null") {
		return none, nil
	}
	start := j.at
	for j.at < len(j.b) && !endsLiteral(j.b[j.at]) {
		j.at++
	}
	if j.at == start {
		return none, j.errorf("expected a string or a number")
	}
	return piece{start, j.at}, nil
}

// quoted reads up to the closing quote.
func (j *jsonEvents) quoted(quote byte) (piece, error) {
	start := j.at
	end := bytes.IndexByte(j.b[start:], quote)
	if end < 0 {
		return none, j.errorf("the string is not closed")
	}
	j.findEscape(start)
	if j.escape < start+end {
		return j.unescape(start, j.escape, quote)
	}
	j.at = start + end + 1
	return piece{start, start + end}, nil
}

// findEscape brings j.escape up to date. One search serves all strings up to the next backslash.
func (j *jsonEvents) findEscape(start int) {
	if j.escape < start {
		j.escape = len(j.b)
		if n := bytes.IndexByte(j.b[start:], '\\'); n >= 0 {
			j.escape = start + n
		}
	}
}

// unescape goes on at the first backslash, at, and moves what follows up.
func (j *jsonEvents) unescape(start, at int, quote byte) (piece, error) {
	to, b := at, j.b
	for at < len(b) {
		c := b[at]
		switch {
		case c == quote:
			j.at = at + 1
			return piece{start, to}, nil
		case c != '\\':
			b[to] = c
			to++
			at++
			continue
		case at+1 == len(b):
			j.at = at
			return none, j.errorf("the string is not closed")
		}
		r, size := jsonscan.Escape(b[at:])
		if size == 0 {
			if r, size = rune(b[at+1]), 2; r != '\'' && r != '\n' { // Gson takes these two as well
				j.at = at
				return none, j.errorf("invalid escape sequence")
			}
		}
		at += size
		to += utf8.EncodeRune(b[to:at], r)
	}
	j.at = at
	return none, j.errorf("the string is not closed")
}

// piece is a range of the buffer; a start of -1 says that it is not there.
type piece struct{ start, end int }

var none = piece{-1, -1}

func (p piece) there() bool { return p.start >= 0 }

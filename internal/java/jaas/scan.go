package jaas

import "strings"

// The kinds of tokens. Any other kind is the punctuation byte itself.
const (
	end  = -1
	word = -2 // bare or quoted
)

type token struct {
	kind   int
	text   string
	offset int
}

// valueWord is what a bare word of sasl.jaas.config consists of.
func valueWord(c byte) bool { return c > ' ' && !strings.ContainsRune(`;=/"'`, rune(c)) }

// fileWord is the same for a file, where Java allows fewer characters.
func fileWord(c byte) bool {
	return 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9' || c >= 0x80 || strings.ContainsRune("$_-*.", rune(c))
}

// scanner splits text as java.io.StreamTokenizer does, on which both grammars are built.
type scanner struct {
	text     string
	offset   int
	isWord   func(byte) bool
	unclosed int // offset of the first string that its line ended, or -1
}

func (s *scanner) scan() token {
	s.skipSpace()
	start := s.offset
	if start == len(s.text) {
		return token{kind: end, offset: start}
	}
	c := s.text[start]
	s.offset++
	switch {
	case c == '"' || c == '\'':
		return token{word, s.quoted(c), start}
	case !s.isWord(c):
		return token{kind: int(c), offset: start}
	}
	for s.offset < len(s.text) && s.isWord(s.text[s.offset]) {
		s.offset++
	}
	return token{word, s.text[start:s.offset], start}
}

// skipSpace also skips comments. A single '/' starts one, as in Java.
func (s *scanner) skipSpace() {
	for s.offset < len(s.text) {
		rest := s.text[s.offset:]
		switch {
		case rest[0] <= ' ':
			s.offset++
		case strings.HasPrefix(rest, "/*"):
			_, after, _ := strings.Cut(rest[2:], "*/")
			s.offset = len(s.text) - len(after)
		case rest[0] == '/':
			n := strings.IndexAny(rest, "\r\n")
			if n < 0 {
				n = len(rest)
			}
			s.offset += n
		default:
			return
		}
	}
}

// quoted reads a string after its opening quote. Java also ends it at the end of the line.
func (s *scanner) quoted(quote byte) string {
	start := s.offset - 1
	var b strings.Builder
	for s.offset < len(s.text) && s.text[s.offset] != '\n' && s.text[s.offset] != '\r' {
		c := s.text[s.offset]
		s.offset++
		switch {
		case c == quote:
			return b.String()
		case c == '\\' && s.offset < len(s.text):
			s.escape(&b)
		default:
			b.WriteByte(c)
		}
	}
	if s.unclosed < 0 {
		s.unclosed = start
	}
	return b.String()
}

// escape reads what follows a backslash: an octal code up to 377, a control character's
// letter, or any other character as itself.
func (s *scanner) escape(b *strings.Builder) {
	code, digits := rune(0), 0
	for ; digits < 3 && code < 0o40 && s.offset < len(s.text) && s.text[s.offset]&^7 == '0'; digits++ {
		code = code<<3 | rune(s.text[s.offset]-'0')
		s.offset++
	}
	if digits > 0 {
		b.WriteRune(code)
		return
	}
	c := s.text[s.offset]
	s.offset++
	if i := strings.IndexByte("abfnrtv", c); i >= 0 {
		c = "\a\b\f\n\r\t\v"[i]
	}
	b.WriteByte(c)
}

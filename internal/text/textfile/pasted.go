package textfile

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

var invisibleNames = map[rune]string{
	0x00a0: "no-break space", 0x00ad: "soft hyphen", 0x2002: "en space", 0x2003: "em space", 0x200b: "zero-width space",
	0x200e: "left-to-right mark", 0x202f: "narrow no-break space", 0x3000: "ideographic space", 0xfeff: "byte order mark",
}

// Invisible finds the first character of s that an editor shows as a space or not at all,
// as text copied from a web page often has. It returns the character's offset and a name
// such as "U+00A0 (no-break space)", or -1.
func Invisible(s string) (at int, name string) {
	at = strings.IndexFunc(s, func(r rune) bool {
		return r >= utf8.RuneSelf && unicode.In(r, unicode.Z, unicode.Cf, unicode.Other_Default_Ignorable_Code_Point)
	})
	if at < 0 {
		return -1, ""
	}
	r, _ := utf8.DecodeRuneInString(s[at:])
	if name, ok := invisibleNames[r]; ok {
		return at, fmt.Sprintf("%U (%s)", r, name)
	}
	return at, fmt.Sprintf("%U", r)
}

// CurlyQuoted reports whether a value begins with a typographic quote, which YAML takes for text.
func CurlyQuoted(value string) bool {
	first, _ := utf8.DecodeRuneInString(value)
	return strings.ContainsRune("“”„‘’", first)
}

var (
	// comment is a mark between blanks, or one before a word that is not ASCII: Chinese
	// and Japanese are written without blanks.
	comment = regexp.MustCompile(`[ \t](#|//)(?:[ \t]|$)|[^#](#+)[ \t]*[^\x00-\x7f\PL]|[ \t](//)[^\x00-\x7f\PL]`)
	// wordComment is a mark after a blank and before any word.
	wordComment = regexp.MustCompile(`[ \t](#+)[ \t]*\pL`)
	// freeText matches the names of properties whose values may well have a wordComment.
	freeText = regexp.MustCompile(`(?i)(command|regex|pattern|query|matching|replaceString)$`)
)

// Comment returns the offset of what looks like a comment at the end of a property's
// value, or -1. Java's properties have no such comments: the text is part of the value.
func Comment(name, value string) int {
	m := comment.FindStringSubmatchIndex(value)
	if m == nil && !freeText.MatchString(name) {
		m = wordComment.FindStringSubmatchIndex(value)
	}
	for i := 2; i < len(m); i += 2 {
		if m[i] >= 0 {
			return m[i]
		}
	}
	return -1
}

// Warning says what [Invisible] or [Comment] finds in a property and what to do about it,
// or returns "". It does not quote the value, which may be a secret.
func Warning(name, value string) string {
	if at, char := Invisible(name + value); at >= 0 {
		return fmt.Sprintf("%q has the invisible character %s; retype the line", name, char)
	}
	if Comment(name, value) >= 0 {
		return fmt.Sprintf("%q: a comment does not end a value; put it on a line of its own", name)
	}
	return ""
}

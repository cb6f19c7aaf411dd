// Package redact hides secrets in messages, and in the lines of files that errors quote.
package redact

import "regexp"

// A URL here is as users write it: a secret may hold an unescaped slash or @, and a
// properties file may have a backslash before a colon.
var (
	// A bucket has no port, so whatever follows a colon is secret, even if the @ is cut off.
	inS3 = regexp.MustCompile(`(?i)(\bs3[an]?\\?://)[^\s/@]*:(?:[^\s@]*(?:@[^\s/@]*)*(@)|\S*)`)
	// Elsewhere host:8020/a@b has no credentials.
	inOther = regexp.MustCompile(`(://)[^\s/@:\[]*:(?:[^\s/]*|\d*[^\s/\d][^\s@]*)(@)`)
)

// URLs replaces the credentials of each URL in text with ***.
func URLs(text string) string { return Replace(text, func(string) string { return Mask }) }

// Replace replaces the credentials of each URL in text with what with returns for them.
func Replace(text string, with func(credentials string) string) string {
	var out []byte
	for {
		m := inS3.FindStringSubmatchIndex(text)
		if other := inOther.FindStringSubmatchIndex(text); m == nil || other != nil && other[3] < m[3] {
			m = other
		}
		if m == nil {
			return string(out) + text
		}
		start, end := m[3], m[1]
		if m[4] >= 0 {
			end = m[4]
		}
		out = append(append(out, text[:start]...), with(text[start:end])...)
		text = text[end:]
	}
}

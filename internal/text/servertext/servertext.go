// Package servertext makes what a remote server says safe to quote in errors and logs.
package servertext

import (
	"errors"
	"net/url"
	"strings"
	"unicode"
)

const maxBytes = 500

// OneLine returns at most 500 bytes of text, without a Java stack trace, and with one
// space for each run of white space and unprintable characters.
func OneLine(text string) string {
	text, _, _ = strings.Cut(text, "\n\tat ")
	text = strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
}

// WithoutURL returns the cause of an HTTP client's error. The URL can hold a secret.
func WithoutURL(err error) error {
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		return withURL.Err
	}
	return err
}

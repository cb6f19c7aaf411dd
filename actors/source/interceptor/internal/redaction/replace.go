package redaction

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
)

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

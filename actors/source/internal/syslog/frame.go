package syslog

import (
	"bytes"
	"strings"
	"time"

	"github.com/sluicehq/sluice/topologies"
)

const (
	terminators = "\n\x00"
	// octetFrameMax is the length that RFC 6587 octet counting may announce whatever eventSize is.
	octetFrameMax = 64 << 10
	// octetDigitsMax covers the longest message.
	octetDigitsMax = 8
	// beginningMax is how many bytes tell whether a message begins.
	beginningMax = octetDigitsMax + len(" <")

	// A message of several lines waits so long for its NUL: briefly, and for at most
	// nulLookBytes, unless the message before it ended in one.
	nulPatience      = 250 * time.Millisecond
	nulKnownPatience = 10 * time.Second
	nulLookBytes     = 1 << 20
)

// nulRule says which NUL bytes end a message.
type nulRule int

const (
	nulNever nulRule = iota
	nulAuto          // those that nothing follows, or a priority
	nulAlways
)

func readNulRule(s topologies.Settings) nulRule {
	switch {
	case strings.EqualFold(strings.TrimSpace(s.String("splitAtNul")), "auto"):
		return nulAuto
	case s.Bool("splitAtNul"):
		return nulAlways
	}
	return nulNever
}

// framer finds the ends of messages in a stream without octet counts. A newline ends a message,
// unless a NUL does so before the next priority: that is how Python sends a traceback.
//
// Between two resets, next must get the same bytes with more behind them. It searches each only once.
type framer struct {
	nul      nulRule
	afterNul bool // the last message ended in a NUL
	searched int  // bytes that hold no decision
	newline  int  // the first one, if it may not be the end; else 0
}

func (f *framer) reset() { f.searched, f.newline = 0, 0 }

// patience is how long a NUL is worth waiting for before the first newline counts; 0 without a newline.
func (f *framer) patience() time.Duration {
	switch {
	case f.newline == 0:
		return 0
	case f.afterNul:
		return nulKnownPatience
	}
	return nulPatience
}

// next returns the index of the byte that ends the first message of b, or -1 if that has not come.
// With hurry, it does not wait for a NUL.
func (f *framer) next(b []byte, hurry bool) int {
	for {
		rest := b[f.searched:]
		line := rest
		if i := bytes.IndexByte(rest, '\n'); i >= 0 {
			line = rest[:i]
		}
		if i := f.endingNul(rest, len(line)); i >= 0 {
			f.afterNul = true
			return f.searched + i
		}
		f.searched += len(line)
		if f.searched == len(b) {
			break
		}
		if f.newline == 0 {
			f.newline = f.searched
		}
		following := b[f.searched+1:]
		if f.nul == nulNever || !hasPriority(b) || beginsMessage(following) {
			return f.endAtNewline()
		}
		if len(following) < beginningMax && !bytes.ContainsAny(following, terminators) {
			break // it may yet begin a message
		}
		f.searched++
	}
	unlikely := !f.afterNul && (f.newline == len(b)-1 || len(b) > nulLookBytes)
	if f.newline > 0 && (hurry || unlikely) {
		return f.endAtNewline()
	}
	return -1
}

func (f *framer) endAtNewline() int {
	f.afterNul = false
	return f.newline
}

// endingNul finds a NUL in b[:n] that ends a message; -1 without one.
func (f *framer) endingNul(b []byte, n int) int {
	for at := 0; at < n && f.nul != nulNever; {
		i := bytes.IndexByte(b[at:n], 0)
		if i < 0 {
			break
		}
		following := bytes.TrimLeft(b[at+i:], terminators)
		if f.nul == nulAlways || len(following) == 0 || following[0] == '<' {
			return at + i
		}
		at = len(b) - len(following)
	}
	return -1
}

func hasPriority(b []byte) bool { return priorityEnd(b, 3) >= 0 }

func beginsMessage(b []byte) bool {
	_, _, framed := octetFrame(b, 0)
	return framed || hasPriority(b)
}

// octetFrame reads the "length " before a message, which must begin with <.
func octetFrame(b []byte, eventSize int) (header, length int, ok bool) {
	for header < len(b) && header < octetDigitsMax && isDigit(b[header]) {
		length = length*10 + int(b[header]-'0')
		header++
	}
	if header == 0 || b[0] == '0' || header+1 >= len(b) || b[header] != ' ' || b[header+1] != '<' {
		return 0, 0, false
	}
	return header + 1, length, length <= max(octetFrameMax, eventSize)
}

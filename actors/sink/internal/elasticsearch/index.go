package elasticsearch

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	indexBytesMax  = 255
	indexForbidden = `\/*?"<>|,#: `
	lastMilli      = 253402300799999 // of the year 9999
)

// indexNamer gives each event its index. The name depends on nothing but the stored event.
type indexNamer struct {
	pattern string
	prefix  *escape.Escaper
	date    *eventtime.DateFormat // of the suffix; nil: none
	timed   bool                  // the name depends on the event's time
	raw     []byte
}

// eventTime is the time in the header timestamp or @timestamp. Without a valid one it is
// the time at which the source read the event, which the channel stores, and stamped is false.
func eventTime(s *record.Slab, i int) (at time.Time, stamped bool) {
	for _, name := range []string{escape.TimestampHeader, "@timestamp"} {
		text, _ := s.Header(i, name)
		if len(text) == 0 {
			continue
		}
		if ms, ok := eventtime.Header(text, time.Local); ok && ms >= 0 && ms <= lastMilli {
			return time.UnixMilli(ms), true
		}
	}
	return time.UnixMilli(s.Time()), false
}

// append adds the index of record i to dst; after an error dst is unchanged. The name is
// lowercased and what the server would read as syntax becomes '_', so a header can name
// no list, pattern, remote cluster or date expression, and needs no JSON escaping.
func (n *indexNamer) append(dst []byte, s *record.Slab, i int, at time.Time) (_ []byte, err error) {
	if n.raw, err = n.prefix.Expand(n.raw[:0], s, i, at); err != nil {
		return dst, err
	}
	if n.date != nil {
		n.raw = n.date.Append(append(n.raw, '-'), at)
	}
	return n.appendName(dst, n.raw)
}

func (n *indexNamer) appendName(dst, raw []byte) ([]byte, error) {
	start := len(dst)
	for _, r := range string(raw) {
		if forbidden(r) {
			r = '_'
		}
		dst = utf8.AppendRune(dst, unicode.ToLower(r))
	}
	if err := n.check(dst[start:]); err != nil {
		return dst[:start], fmt.Errorf("index name %q %w", escape.CutRunes(dst[start:], 80), err)
	}
	return dst, nil
}

func forbidden(r rune) bool {
	return r == utf8.RuneError || unicode.IsControl(r) || strings.ContainsRune(indexForbidden, r)
}

func (n *indexNamer) check(name []byte) error {
	switch {
	case len(name) == 0:
		return errors.New("is empty")
	case len(name) > indexBytesMax:
		return fmt.Errorf("is longer than %d bytes", indexBytesMax)
	case bytes.ContainsAny(name[:1], "_-+"):
		return errors.New("begins with '_', '-' or '+'")
	case name[0] == '.' && !strings.HasPrefix(n.pattern, "."):
		return errors.New("begins with '.', which marks hidden and system indexes")
	}
	return nil
}

// replaceEscapes is pattern with each escape replaced by what with returns for it.
func replaceEscapes(pattern string, with func(esc string) string) string {
	var out strings.Builder
	for pattern != "" {
		if esc := escape.EscapeAt(pattern); esc != "" {
			out.WriteString(with(esc))
			pattern = pattern[len(esc):]
		} else {
			out.WriteByte(pattern[0])
			pattern = pattern[1:]
		}
	}
	return out.String()
}

// example is the index of an event of this moment whose headers are all "x".
func (n *indexNamer) example() (string, error) {
	s := record.NewSlab(64)
	defer s.Release()
	s.Append(nil)
	replaceEscapes(n.pattern, func(esc string) string {
		if esc[1] == '{' {
			s.SetHeader(0, esc[2:len(esc)-1], []byte("x"))
		}
		return ""
	})
	name, err := n.append(nil, s, 0, time.Now())
	return string(name), err
}

// byHeader reports whether headers choose the index.
func (n *indexNamer) byHeader() bool { return strings.Contains(n.pattern, "%{") }

package interceptor

import (
	"bytes"
	"maps"
	"regexp"
	"slices"
	"unicode/utf8"
	"unsafe"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// changesMax bounds the changes that a header is compared with. After more, a header that the
	// new body lacks is masked.
	changesMax = 1000
	// distinctMin is the length from which a value counts as a copy within a longer word.
	distinctMin = 4
	// wholeMask replaces a header that has no counterpart in the new body.
	wholeMask = "***"
)

var (
	// label matches the name in msg=$1 and {"msg":"$1"}.
	label = regexp.MustCompile(`[\w.@-]+=|"[^"]*"\s*:`)
	// maskText matches what is more than a separator.
	maskText = regexp.MustCompile(`[\pL\pN\p{So}*#?•…]|[-_.]{3}`)
)

// masks reports whether the replacement has text of its own. One that has only groups, labels and
// separators deletes or rearranges, as when a value is moved from the body to a header.
func (r *Replacement) masks() bool {
	return slices.ContainsFunc(r.parts, func(p replacementPart) bool { return maskText.Match(label.ReplaceAll(p.text, nil)) })
}

// copiedHeaders masks the headers that earlier interceptors have filled from text which
// search_replace masks. It never runs the pattern on a header: ^\S+ would match every one.
type copiedHeaders struct {
	names   []string
	routes  func(header string) bool
	charset *Charset

	// The current event.
	text, result []byte
	changes      []change
	masked       []maskedHeader
	values       []byte // holds those of masked

	decoded, unescaped []byte
	edited             [2][]byte
}

type maskedHeader struct {
	name       string
	start, end int // in values
}

// newCopiedHeaders returns nil if no header can need masking.
func newCopiedHeaders(with *Replacement, charset *Charset, env Env) *copiedHeaders {
	copies := env.copies()
	// Sinks place events by these without being told to.
	delete(copies, "timestamp")
	delete(copies, "topic")
	delete(copies, env.selectorHeader)
	if env.Compat || len(copies) == 0 || !with.masks() {
		return nil
	}
	with.tracking = true
	return &copiedHeaders{names: slices.Sorted(maps.Keys(copies)), routes: env.Routes, charset: charset}
}

// find notes the headers of event i that changes have made stale copies. It leaves batch as it is.
func (c *copiedHeaders) find(batch *record.Slab, i int, text, result []byte, changes []change) {
	c.text, c.result, c.changes = text, result, changes
	c.masked, c.values = c.masked[:0], c.values[:0]
	for _, name := range c.names {
		value, _ := batch.Header(i, name)
		encoded := !c.charset.UTF8() && !utf8.Valid(value) // regex_extractor copies bytes
		if encoded {
			c.decoded = c.charset.Decode(c.decoded[:0], value)
			value = c.decoded
		}
		if len(value) == 0 || !c.isHidden(value) || c.routes != nil && c.routes(name) {
			continue
		}
		start := len(c.values)
		if encoded {
			c.values = c.charset.Encode(c.values, c.mask(value))
		} else {
			c.values = append(c.values, c.mask(value)...)
		}
		c.masked = append(c.masked, maskedHeader{name, start, len(c.values)})
	}
}

func (c *copiedHeaders) masksKey() bool {
	return slices.ContainsFunc(c.masked, func(h maskedHeader) bool { return h.name == "key" })
}

// store sets the headers that find has noted. A key stays: compaction would keep one record of
// all those with a masked key.
func (c *copiedHeaders) store(batch *record.Slab, i int) {
	for _, h := range c.masked {
		if h.name != "key" {
			batch.SetHeader(i, h.name, c.values[h.start:h.end])
		}
	}
}

// isHidden reports whether value holds text that the changes have taken out of the body.
func (c *copiedHeaders) isHidden(value []byte) bool {
	if len(c.changes) > changesMax && !bytes.Contains(c.result, value) {
		return true
	}
	if start, ok := offsetIn(c.text, value); ok { // so an equal value elsewhere does not count
		return slices.ContainsFunc(c.changes, func(ch change) bool {
			from, to := max(start, ch.start), min(start+len(value), ch.start+len(ch.old))
			return from < to && !bytes.Contains(ch.new, c.text[from:to])
		})
	}
	if len(value) >= distinctMin && bytes.Contains(c.text, value) && !bytes.Contains(c.result, value) {
		return true
	}
	return slices.ContainsFunc(c.changes, func(ch change) bool {
		return c.shares(value, ch.old, ch.new) || c.shares(value, c.unescape(ch.old), ch.new)
	})
}

// shares reports whether value is a part of old that its replacement lacks, or holds all of old.
func (c *copiedHeaders) shares(value, old, replacement []byte) bool {
	if hasCopy(old, value) {
		return !bytes.Contains(replacement, value)
	}
	return bytes.Contains(value, old) && (len(old) >= distinctMin || !bytes.Contains(c.result, old))
}

// hasCopy reports whether text has value; a short one must be a whole word.
func hasCopy(text, value []byte) bool {
	inWord := func(i int) bool {
		return 0 <= i && i < len(text) && ('0' <= text[i] && text[i] <= '9' || 'a' <= text[i]|0x20 && text[i]|0x20 <= 'z')
	}
	for start := 0; ; start++ {
		n := bytes.Index(text[start:], value)
		if n < 0 {
			return false
		}
		start += n
		if len(value) >= distinctMin || !inWord(start-1) && !inWord(start+len(value)) {
			return true
		}
	}
}

// mask returns value as the new body has it, or else wholeMask. So a header shows nothing that
// the body does not.
func (c *copiedHeaders) mask(value []byte) []byte {
	edited := value
	for n, ch := range c.changes {
		if len(edited) > len(value)+len(c.result) {
			break
		}
		c.edited[n%2] = appendReplaced(c.edited[n%2][:0], edited, ch.old, ch.new)
		edited = c.edited[n%2]
	}
	if !bytes.Equal(edited, value) && (bytes.Contains(c.result, edited) || bytes.Contains(c.unescape(c.result), edited)) {
		return edited
	}
	c.edited[0] = append(c.edited[0][:0], wholeMask...)
	return c.edited[0]
}

// unescape decodes JSON's escapes, as json does for a header. The result is valid until the next call.
func (c *copiedHeaders) unescape(text []byte) []byte {
	c.unescaped = jsonscan.Unescape(c.unescaped[:0], text)
	return c.unescaped
}

func appendReplaced(dst, text, old, replacement []byte) []byte {
	for {
		before, after, found := bytes.Cut(text, old)
		dst = append(dst, before...)
		if !found {
			return dst
		}
		dst, text = append(dst, replacement...), after
	}
}

// offsetIn returns where part begins, if it shares its memory with text.
func offsetIn(text, part []byte) (offset int, ok bool) {
	offset = int(uintptr(unsafe.Pointer(unsafe.SliceData(part))) - uintptr(unsafe.Pointer(unsafe.SliceData(text))))
	return offset, 0 <= offset && offset <= len(text)-len(part)
}

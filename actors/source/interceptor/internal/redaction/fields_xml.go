package redaction

import (
	"bytes"
	"unicode/utf8"
)

// startTag is what an XML or HTML start tag says about named fields.
type startTag struct {
	name  []byte
	end   int   // after the tag, or where it stops being one
	opens bool  // content follows
	named bool  // its name is a field, or its attribute name or key is
	value match // of the attribute value
}

// elements appends to found the values that XML gives to fields: <password Type="t">x</password>,
// <entry key="password">x</entry> and <input value="x" name="password">.
func (f *fieldSet) elements(found []match, text []byte) []match {
	for i := 0; ; {
		n := bytes.IndexByte(text[i:], '<')
		if n < 0 {
			return found
		}
		open := i + n
		tag := f.readTag(text, open)
		i = open + 1
		if !tag.named && !f.endsAnnouncedValue(text[:i+len(tag.name)]) {
			continue
		}
		if tag.value.start < tag.value.end {
			found = note(found, tag.value)
		}
		if !tag.opens {
			continue
		}
		if i = endOfElement(text, tag); i > tag.end {
			found = note(found, match{tag.end, i, named})
		}
	}
}

// readTag reads the tag at text[open]. It stops at the next <, so that a search stays linear.
func (f *fieldSet) readTag(text []byte, open int) (tag startTag) {
	if n := bytes.IndexByte(text[open+1:], '<'); n >= 0 {
		text = text[:open+1+n]
	}
	tag.end = endBefore(text, open+1, endsXMLName)
	tag.name = text[open+1 : tag.end]
	if len(tag.name) == 0 {
		return tag
	}
	tag.named = f.endsText(tag.name, false)
	for {
		start := skipSpace(text, tag.end)
		if byteAt(text, start) == '>' {
			tag.end, tag.opens = start+1, !isWord(tag.name, "input") // which has no end tag
			return tag
		}
		end := endBefore(text, start, endsXMLName)
		equals := skipSpace(text, end)
		if end == start || byteAt(text, equals) != '=' {
			return tag
		}
		var value match
		value, tag.end = attributeValue(text, skipSpace(text, equals+1))
		switch attribute := text[start:end]; {
		case isWord(attribute, "value"):
			tag.value = value
		case isAnnouncer(attribute):
			tag.named = tag.named || f.endsText(text[value.start:value.end], false)
		}
	}
}

// attributeValue returns the value at text[start] without its quotes, and the offset after it.
func attributeValue(text []byte, start int) (value match, next int) {
	quote := byteAt(text, start)
	if !isQuote(quote) {
		end := endBefore(text, start, func(rest []byte) bool { return rest[0] <= ' ' || rest[0] == '>' })
		return match{start, end, named}, end
	}
	end := endBefore(text, start+1, func(rest []byte) bool { return rest[0] == quote })
	return match{start + 1, end, named}, min(end+1, len(text))
}

func endsXMLName(rest []byte) bool {
	return !isNameByte(rest[0]) && rest[0] != ':' && rest[0] < utf8.RuneSelf
}

func skipSpace(text []byte, i int) int { return len(text) - len(bytes.TrimLeft(text[i:], whiteSpace)) }

// endOfElement returns the offset of the end tag, or the end of text.
func endOfElement(text []byte, tag startTag) int {
	return endBefore(text, tag.end, func(rest []byte) bool {
		return rest[0] == '<' && byteAt(rest, 1) == '/' && bytes.HasPrefix(rest[2:], tag.name) &&
			byteAt(rest, skipSpace(rest, 2+len(tag.name))) == '>'
	})
}

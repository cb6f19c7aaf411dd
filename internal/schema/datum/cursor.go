package datum

import (
	"bytes"
	"encoding/json"
	"slices"
	"unicode/utf8"
)

// The functions here take apart JSON that json.Valid has accepted, without allocating.

// cursor steps through the items of an array, or the keys and values of an object.
type cursor []byte

// open returns a cursor in an array or object.
func open(container []byte) cursor { return container[1:] }

// next returns the text of the next key or value, or nil at the end.
func (c *cursor) next() []byte {
	rest := *c
	for rest[0] <= ' ' || rest[0] == ',' || rest[0] == ':' {
		rest = rest[1:]
	}
	if rest[0] == ']' || rest[0] == '}' {
		return nil
	}
	end := valueEnd(rest)
	*c = rest[end:]
	return rest[:end]
}

// valueEnd is the length of the value at the start of text, which is inside a container.
func valueEnd(text []byte) int {
	switch text[0] {
	case '"':
		return stringEnd(text)
	case '{', '[':
		for i, depth := 0, 0; ; i++ {
			switch text[i] {
			case '"':
				i += stringEnd(text[i:]) - 1
			case '{', '[':
				depth++
			case '}', ']':
				if depth--; depth == 0 {
					return i + 1
				}
			}
		}
	}
	for i := 1; ; i++ {
		if c := text[i]; c <= ' ' || c == ',' || c == ']' || c == '}' {
			return i
		}
	}
}

func stringEnd(text []byte) int {
	for i := 1; ; i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
}

// appendCompact is json.Compact without its second check, which takes most of its time.
func appendCompact(dst, text []byte) []byte {
	dst = slices.Grow(dst, len(text))
	start := 0
	for i := 0; i < len(text); i++ {
		if text[i] == '"' {
			i += stringEnd(text[i:]) - 1
		} else if text[i] <= ' ' {
			dst, start = append(dst, text[start:i]...), i+1
		}
	}
	return append(dst, text[start:]...)
}

// unquote returns the content of a string.
func unquote(text []byte) ([]byte, error) {
	if !utf8.Valid(text) { // Unmarshal would replace the bad bytes
		return nil, ErrNotUTF8
	}
	if bytes.IndexByte(text, '\\') < 0 {
		return text[1 : len(text)-1], nil
	}
	var content string
	err := json.Unmarshal(text, &content)
	return []byte(content), err
}

// describe names a value for an error.
func describe(value []byte) string {
	switch value[0] {
	case '{':
		return "an object"
	case '[':
		return "an array"
	case '"':
		return "the string " + Quote(value[1:len(value)-1])
	case 't', 'f', 'n':
		return string(value)
	}
	quoted := Quote(value)
	return "the number " + string(bytes.ReplaceAll([]byte(quoted), []byte(`"`), nil))
}

func isNumber(value []byte) bool { return value[0] == '-' || '0' <= value[0] && value[0] <= '9' }

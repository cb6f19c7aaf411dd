package jsonscan

import "slices"

// The functions here take apart JSON that Valid has accepted, without allocating.

// Cursor steps through the items of an array, or the keys and values of an object.
type Cursor []byte

// Open returns a cursor in an array or object.
func Open(container []byte) Cursor { return container[1:] }

// Next returns the text of the next key or value, or nil at the end.
func (c *Cursor) Next() []byte {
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
		return StringEnd(text, 0)
	case '{', '[':
		for i, depth := 0, 0; ; i++ {
			switch text[i] {
			case '"':
				i = StringEnd(text, i) - 1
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

// AppendCompact is json.Compact without its second check, which takes most of its time.
func AppendCompact(dst, text []byte) []byte {
	dst = slices.Grow(dst, len(text))
	start := 0
	for i := 0; i < len(text); i++ {
		if text[i] == '"' {
			i = StringEnd(text, i) - 1
		} else if text[i] <= ' ' {
			dst, start = append(dst, text[start:i]...), i+1
		}
	}
	return append(dst, text[start:]...)
}

package escape

import "strings"

// What stands in a template for the parts that vary. No cleaned value has these bytes.
const (
	AnyNumber = "\x01"
	AnyName   = "\x02" // text without a slash, which may be empty
	AnyPath   = "\x03" // any text
)

// Template is what Expand returns for all times, and for all records whose headers have these values.
// It changes nothing in e.
func (e *Escaper) Template(values map[string]string) string {
	var dst []byte
	for i := range e.pieces {
		switch piece := &e.pieces[i]; piece.kind {
		case fixedPiece:
			for _, part := range piece.parts {
				dst = append(append(dst, part.literal...), templateOfLetter(part.letter)...)
			}
		case headerPiece:
			dst = e.appendHeaderTemplate(dst, piece, values)
		case stampPiece:
			dst = append(dst, AnyNumber...)
		}
	}
	if e.Nested {
		confine(dst)
	}
	return string(dst)
}

func (e *Escaper) appendHeaderTemplate(dst []byte, piece *escapePiece, values map[string]string) []byte {
	switch value, known := values[piece.header]; {
	case known && piece.partition:
		return e.appendPartition(dst, []byte(value), piece.whole)
	case known:
		return e.appendHeader(dst, []byte(value), len(dst) == 0)
	case e.AllowSlash, e.Nested && !piece.partition:
		return append(dst, AnyPath...)
	}
	return append(dst, AnyName...)
}

func templateOfLetter(letter byte) string {
	switch {
	case letter == 0:
		return ""
	case letter == 'D':
		return AnyNumber + "/" + AnyNumber + "/" + AnyNumber
	case strings.IndexByte("aAbBcpz", letter) >= 0:
		return AnyName
	}
	return AnyNumber
}

// Headers returns the names in the pattern's %{NAME} escapes, but those in the value of a folder NAME=VALUE.
func (e *Escaper) Headers() (names []string) {
	for i := range e.pieces {
		if piece := &e.pieces[i]; piece.kind == headerPiece && !piece.partition {
			names = append(names, piece.header)
		}
	}
	return names
}

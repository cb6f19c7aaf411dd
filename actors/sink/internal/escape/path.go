package escape

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
)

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

const (
	// hiveSpecial is what Hive's FileUtils.escapePathName encodes, beside control characters.
	hiveSpecial = "\"#%'*/:=?\\\x7f{[]^"
	hiveNull    = "__HIVE_DEFAULT_PARTITION__"
)

// findPartitions marks the headers that follow a '=' of the pattern within their folder.
func (e *Escaper) findPartitions() {
	folder := "" // so far, with a placeholder for each escape
	for i := range e.pieces {
		p := &e.pieces[i]
		if p.kind == headerPiece && strings.Contains(folder, "=") {
			ends := i+1 == len(e.pieces) || e.pieces[i+1].kind == fixedPiece && strings.HasPrefix(e.pieces[i+1].parts[0].literal, "/")
			p.partition, p.whole = true, ends && strings.HasSuffix(folder, "=")
		}
		if p.kind != fixedPiece {
			folder += "_"
		}
		for _, part := range p.parts {
			if folder += part.literal; part.letter != 0 {
				folder += "_"
			}
		}
		folder = folder[strings.LastIndexByte(folder, '/')+1:]
	}
}

// appendPartition writes a value so that Hive, Spark and DuckDB read it back. After "NAME=" no
// dots can lead out of the directory, unless a slash may come first.
func (e *Escaper) appendPartition(dst, value []byte, whole bool) []byte {
	if len(value) == 0 && whole {
		return append(dst, hiveNull...)
	}
	const hex = "0123456789ABCDEF"
	start := len(dst)
	for len(value) > 0 {
		r, n := utf8.DecodeRune(value)
		before := len(dst)
		switch {
		case r == '/' && e.AllowSlash:
			return e.appendHeader(dst, value, false)
		case r < ' ' || strings.ContainsRune(hiveSpecial, r):
			dst = append(dst, '%', hex[r>>4], hex[r&15])
		case r == utf8.RuneError && n == 1:
			dst = append(dst, '_')
		default:
			dst = append(dst, value[:n]...)
		}
		if len(dst)-start > headerBytesMax {
			return dst[:before]
		}
		value = value[n:]
	}
	return dst
}

// What one header may add to a path with EscapeOptions.Nested.
const (
	nestedBytesMax   = 512
	nestedSlashesMax = 32
)

// appendNested writes the value of a header with its slashes. The path is not safe until
// confine has seen all of it, since the dots of several values and of the pattern can meet.
func appendNested(dst, value []byte) []byte {
	value = CutRunes(value, nestedBytesMax)
	slashes := 0
	for len(value) > 0 {
		r, n := utf8.DecodeRune(value)
		if r == '/' {
			slashes++
		}
		switch {
		case r == '/' && slashes > nestedSlashesMax, unicode.IsControl(r), r == utf8.RuneError && n == 1:
			dst = append(dst, '_')
		default:
			dst = append(dst, value[:n]...)
		}
		value = value[n:]
	}
	return dst
}

// confine changes the names in path that lead upwards, or to a lake's checkpoints.
func confine(path []byte) {
	for len(path) > 0 {
		var name []byte
		name, path, _ = bytes.Cut(path, []byte{'/'})
		switch string(name) {
		case "..":
			copy(name, "__")
		case checkpoint.Dir:
			name[0] = '_'
		}
	}
}

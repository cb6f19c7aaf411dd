// Package textfiletest helps to test that a reader takes a file however it was saved.
package textfiletest

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// Saved returns text, whose lines end in LF, as editors and shells save it, by name.
func Saved(text string) map[string][]byte {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	var little, big []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + crlf)) {
		little, big = binary.LittleEndian.AppendUint16(little, unit), binary.BigEndian.AppendUint16(big, unit)
	}
	return map[string][]byte{
		"LF": []byte(text), "CRLF": []byte(crlf), "CR": []byte(strings.ReplaceAll(text, "\n", "\r")),
		"BOM": []byte("\ufeff" + text), "BOM and CRLF": []byte("\ufeff" + crlf), "UTF-16LE": little, "UTF-16BE": big,
	}
}

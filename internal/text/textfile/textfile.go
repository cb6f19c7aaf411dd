// Package textfile reads the files that people edit, so that a file means the same
// whichever editor saved it.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
)

// TrimBOM returns UTF-8 text without its byte order mark. It does not allocate.
func TrimBOM(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\ufeff")) }

// Decode returns text without a byte order mark, and in UTF-8 if that was the mark of UTF-16,
// which PowerShell writes. Other text keeps its bytes, valid or not.
func Decode(text []byte) []byte {
	decoded, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), text) // invalid UTF-16 is replaced, not refused
	return decoded
}

// Clean is [Decode] with LF at the end of each line, where it had CRLF or CR. Line numbers stay.
func Clean(text []byte) []byte {
	text = Decode(text)
	if bytes.IndexByte(text, '\r') < 0 {
		return text
	}
	return bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
}

// Read returns the [Clean] text of a file of at most limit bytes. The file may be a pipe.
func Read(path string, limit int) ([]byte, error) {
	text, err := bounded.ReadFile(path, limit)
	return Clean(text), err
}

// ReadRegular is [Read] for a running node, which must not wait for a pipe's writer.
func ReadRegular(path string, limit int) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return Read(path, limit)
}

// ReadAll is [Read] for an open file. Errors call it name.
func ReadAll(r io.Reader, name string, limit int) ([]byte, error) {
	text, err := bounded.ReadAll(r, name, limit)
	return Clean(text), err
}

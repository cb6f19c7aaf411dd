// Package textfile reads the files that people edit, so that a file means the same
// whichever editor saved it.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
)

// Clean returns text without a byte order mark and with LF at the end of each line, where
// it had CRLF or CR. UTF-16 with a mark, which PowerShell writes, becomes UTF-8. All other
// bytes are kept, valid or not, and so are the line numbers.
func Clean(text []byte) []byte {
	if bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) {
		if decoded, err := unicode.UTF16(unicode.BigEndian, unicode.ExpectBOM).NewDecoder().Bytes(text); err == nil {
			text = decoded
		}
	}
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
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

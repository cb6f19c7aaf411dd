package encryption

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"io"
)

// A file of JSON lines is encrypted line by line, so that it can still be appended to,
// counted and cut with ordinary tools, and damage costs only the line that it is in.

const (
	linePrefix  = `{"encrypted":"`
	lineSuffix  = "\"}\n"
	lineContext = "line"
)

// SealLine returns the line that stands for line in an encrypted file. A nil Cipher
// returns line.
func (c *Cipher) SealLine(line []byte) []byte {
	if c == nil {
		return line
	}
	return append(base64.StdEncoding.AppendEncode([]byte(linePrefix), c.Seal(nil, line, []byte(lineContext))), lineSuffix...)
}

// OpenLine is the inverse of SealLine.
func (c *Cipher) OpenLine(line []byte) ([]byte, error) {
	if c == nil {
		return line, nil
	}
	encoded, ok := bytes.CutPrefix(line, []byte(linePrefix))
	sealed, err := base64.StdEncoding.AppendDecode(nil, bytes.TrimSuffix(encoded, []byte(lineSuffix)))
	if !ok || err != nil {
		return nil, ErrAuthentication
	}
	return c.Open(nil, sealed, []byte(lineContext))
}

// MapLines returns a reader of what convert makes of each line of r. A line includes its
// line feed; the last one may lack it.
func MapLines(r io.Reader, convert func(line []byte) []byte) io.Reader {
	return &lineMapper{from: bufio.NewReader(r), convert: convert}
}

type lineMapper struct {
	from    *bufio.Reader
	convert func([]byte) []byte
	pending []byte
}

func (m *lineMapper) Read(b []byte) (int, error) {
	for len(m.pending) == 0 {
		line, err := m.from.ReadBytes('\n')
		if err != nil && (len(line) == 0 || !errors.Is(err, io.EOF)) {
			return 0, err
		}
		m.pending = m.convert(line)
	}
	n := copy(b, m.pending)
	m.pending = m.pending[n:]
	return n, nil
}

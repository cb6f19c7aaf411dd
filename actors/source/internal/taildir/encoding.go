package taildir

import (
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/java/charsets"
)

// markMax is the length of the longest byte order mark.
const markMax = 4

// encodingOf is the character set of f with its byte order, or nil while the file is too
// short to tell, and how many bytes at f.pos are no text.
func (r *textReader) encodingOf(f *tailFile) (_ *charsets.Charset, skip int, _ error) {
	head := f.head
	if head == nil {
		head = make([]byte, min(markMax, f.size))
		if n, err := f.content().ReadAt(head, 0); n < len(head) {
			return nil, 0, ignoreEOF(err)
		}
		if len(head) == markMax {
			f.head = head
		}
	}
	charset, mark := r.charsetFor(head).Sniff(head)
	if charset == nil {
		return nil, 0, nil
	}
	if unit := int64(charset.Unit()); f.pos > 0 { // inside a code unit, if the file was read as UTF-8 before
		return charset, int((unit - f.pos%unit) % unit), nil
	}
	if mark == 0 && r.dropBOM {
		mark = charset.BOM(head)
	}
	return charset, mark, nil
}

// charsetFor is the character set of a file that begins with head.
func (r *textReader) charsetFor(head []byte) *charsets.Charset {
	if r.marked {
		return fileio.MarkedCharset(head, r.charset)
	}
	return r.charset
}

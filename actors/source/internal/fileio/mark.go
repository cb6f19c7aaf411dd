package fileio

import (
	"bytes"

	"github.com/sluicehq/sluice/internal/java/charsets"
)

// byteOrderMarks names the character sets that a mark tells. UTF-32 is first, since one of its marks begins like UTF-16's.
var byteOrderMarks = []struct{ mark, charset string }{
	{"\xff\xfe\x00\x00", "UTF-32"},
	{"\x00\x00\xfe\xff", "UTF-32"},
	{"\xff\xfe", "UTF-16"},
	{"\xfe\xff", "UTF-16"},
}

// MarkedCharset is the character set of a file that begins with head: that of its byte order mark, or else unmarked.
func MarkedCharset(head []byte, unmarked *charsets.Charset) *charsets.Charset {
	for _, m := range byteOrderMarks {
		if bytes.HasPrefix(head, []byte(m.mark)) {
			charset, _ := charsets.Lookup(m.charset) // it is built in
			return charset
		}
	}
	return unmarked
}

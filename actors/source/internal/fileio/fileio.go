// Package fileio is what the sources that read files share: file identity,
// checksums of what was read, and atomic writes of position files.
package fileio

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/topologies"
)

// FileID is what a file is, whatever it is called.
type FileID struct{ Dev, Inode uint64 }

// IDOf is false where the file system has no inodes.
func IDOf(info fs.FileInfo) (FileID, bool) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return FileID{}, false
	}
	return FileID{Dev: uint64(st.Dev), Inode: st.Ino}, true
}

// MissingDir rewords err if it says that dir does not exist.
func MissingDir(dir string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the directory %s does not exist", dir)
	}
	return err
}

// RestAfter is how long to wait before repeating a pass over all files that took
// cost. It keeps such passes to about a tenth of the time, however many files there
// are; otherwise their number would grow with the files too.
func RestAfter(cost time.Duration) time.Duration {
	return min(10*cost, max(10*time.Second, cost))
}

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

// NamePattern compiles the Java regular expression of a property that selects file
// names. An error is recorded in settings.
func NamePattern(settings topologies.Settings, property string) interceptor.Matcher {
	m, err := interceptor.CompileJava(settings.String(property))
	if err != nil {
		settings.Fail(property, err.Error())
	}
	return m
}

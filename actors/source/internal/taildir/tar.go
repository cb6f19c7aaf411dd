package taildir

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"io"
)

// tarMagic is at tarMagicAt in the archives of POSIX and GNU tar.
const (
	tarMagic   = "ustar"
	tarMagicAt = 257
	tarHeadLen = 512
)

var errSeveralFiles = errors.New("the tar archive has several files, not one")

// isTar checks the header's checksum too, since a log may have the magic anywhere.
func isTar(head []byte) bool {
	if len(head) < tarHeadLen || string(head[tarMagicAt:tarMagicAt+len(tarMagic)]) != tarMagic {
		return false
	}
	_, err := tar.NewReader(bytes.NewReader(head)).Next()
	return !errors.Is(err, tar.ErrHeader)
}

// untarred is the one file of content if that is a tar archive, and else content itself.
func untarred(content io.ReadCloser) io.ReadCloser {
	buffered := bufio.NewReaderSize(content, tarHeadLen)
	head, err := buffered.Peek(tarHeadLen)
	var text io.Reader = buffered
	switch {
	case err != nil: // Peek has consumed it
		text = io.MultiReader(bytes.NewReader(head), failedReader{err})
	case isTar(head):
		text = &tarFile{archive: tar.NewReader(buffered)}
	}
	return struct {
		io.Reader
		io.Closer
	}{text, content}
}

type failedReader struct{ err error }

func (r failedReader) Read([]byte) (int, error) { return 0, r.err }

// tarFile reads the regular file of an archive, and fails at a second one.
type tarFile struct {
	archive *tar.Reader
	found   bool
	err     error
}

func (t *tarFile) Read(p []byte) (int, error) {
	for t.err == nil {
		if t.found {
			n, err := t.archive.Read(p)
			if !errors.Is(err, io.EOF) {
				return n, err
			}
			if n > 0 {
				return n, nil
			}
		}
		t.err = t.nextFile()
	}
	return 0, t.err
}

func (t *tarFile) nextFile() error {
	for {
		header, err := t.archive.Next()
		switch {
		case err != nil:
			return err
		case !header.FileInfo().Mode().IsRegular(), header.Size == 0:
		case t.found:
			return errSeveralFiles
		default:
			t.found = true
			return nil
		}
	}
}

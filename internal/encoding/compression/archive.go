package compression

import (
	"archive/zip"
	"fmt"
	"io"

	"github.com/mikelolasagasti/xz"
)

// OpenXZ refuses a dictionary of over 64 MiB, which is that of xz -9.
func OpenXZ(in io.Reader) (io.ReadCloser, error) {
	r, err := xz.NewReader(in, xz.DefaultDictMax)
	return io.NopCloser(r), err
}

// OpenZip reads the only file of a zip archive of that size.
func OpenZip(in io.ReaderAt, size int64) (io.ReadCloser, error) {
	archive, err := zip.NewReader(in, size)
	if err != nil {
		return nil, err
	}
	if len(archive.File) != 1 {
		return nil, fmt.Errorf("the archive has %d files, not one", len(archive.File))
	}
	return archive.File[0].Open()
}

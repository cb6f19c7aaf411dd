package taildir

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/client/stall"
)

// gzipPatience is how long a file that cannot be decompressed may stay unchanged before
// it counts as damaged and not as half-written.
const gzipPatience = time.Minute

// errUnfinished says that a compressed file is probably still being written.
var errUnfinished = errors.New("compressed file is not complete")

func isGzip(name string) bool { return strings.HasSuffix(name, ".gz") }

// gzipContent is the decompressed content of a file. Positions, fingerprints and
// checksums all refer to it, so they are those of the file before it was compressed.
type gzipContent struct {
	codec  *codec
	window fileio.Window
	head   []byte // compared often, and going back to it would restart the window

	// The result of the last pass over the file, when it had this size and time.
	packed int64
	mtime  time.Time
	size   int64
	err    error
	again  time.Time // there is no other pass before
}

func newGzipContent(ctx context.Context, f *tailFile, c *codec) *gzipContent {
	return &gzipContent{codec: c, window: fileio.Window{Open: func(offset int64) (io.ReadCloser, error) {
		z, err := c.reader(f.f)
		if err != nil {
			return nil, err
		}
		plain := stall.Interruptible(ctx, z)
		_, err = io.CopyN(io.Discard, plain, offset)
		return struct {
			io.Reader
			io.Closer
		}{plain, z}, err
	}}}
}

func (g *gzipContent) ReadAt(p []byte, offset int64) (int, error) {
	switch {
	case offset+int64(len(p)) <= int64(len(g.head)):
		return copy(p, g.head[offset:]), nil
	case offset+int64(len(p)) > g.size:
		return 0, io.EOF
	}
	return g.window.ReadAt(p, offset)
}

// measure finds the size of the content. That takes a pass over the file, which also
// keeps any part of a half-written or damaged one from being delivered.
func (g *gzipContent) measure(file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	_, ioError := errors.AsType[*fs.PathError](g.err) // it may pass, unlike damage
	if begun := time.Now(); ioError || info.Size() != g.packed || !info.ModTime().Equal(g.mtime) {
		if begun.Before(g.again) {
			return errUnfinished
		}
		g.release()
		g.packed, g.mtime = info.Size(), info.ModTime()
		head := make([]byte, fileio.WindowBytes)
		n, err := g.window.ReadAt(head, 0)
		g.head, g.size, g.err = head[:n], 0, err
		if n > 0 || errors.Is(err, io.EOF) && g.packed > 0 {
			g.size, g.err = g.window.Size()
		}
		if g.err != nil {
			g.again = time.Now().Add(fileio.RestAfter(time.Since(begun)))
		}
	}
	switch {
	case g.err == nil:
		return nil
	case time.Since(g.mtime) < gzipPatience:
		return errUnfinished
	}
	return fmt.Errorf("%s is not a complete %s file, or cannot be decompressed (%w); replace or remove it", file.Name(), g.codec.name, g.err)
}

// release frees the buffers until the next read.
func (g *gzipContent) release() {
	if g != nil {
		g.window.Close()
		g.head = nil
	}
}

// content is what the open file's events are read from.
func (f *tailFile) content() io.ReaderAt {
	if f.gzip != nil {
		return f.gzip
	}
	return f.f
}

// gzipMayHaveMore says, without decompressing it, whether a gzip file may go beyond the position of s.
func gzipMayHaveMore(file *os.File, packed int64, s *storedStream) bool {
	trailer := make([]byte, 4)
	if _, err := file.ReadAt(trailer, packed-4); err != nil {
		return false
	}
	// The trailer has the size modulo 2^32. A copy may be a little shorter than what
	// was read, since the writer goes on until the truncation.
	return uint32(s.at[0].Pos)-binary.LittleEndian.Uint32(trailer) > 1<<20
}

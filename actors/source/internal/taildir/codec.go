package taildir

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// zstdWindowMax is that of zstd --long.
const zstdWindowMax = 128 << 20

// codec is a format of compressed files, known by their first bytes.
type codec struct {
	name   string
	magic  string
	reader func(*os.File) (io.ReadCloser, error)
}

var (
	gzipCodec = &codec{"gzip", "\x1f\x8b\x08", streamed(compression.OpenGzip)}
	codecs    = []*codec{
		gzipCodec,
		{"bzip2", "BZh", streamed(compression.OpenBzip2)},
		{"lz4", "\x04\x22\x4d\x18", streamed(compression.OpenLZ4)},
		{"zstd", "\x28\xb5\x2f\xfd", streamed(compression.ZstdDecoder(zstdWindowMax))},
		{"xz", "\xfd7zXZ\x00", streamed(compression.OpenXZ)},
		{"zip", "PK\x03\x04", openZip},
		{"compress", "\x1f\x9d", unsupported},
		{"lzop", "\x89LZO\x00", unsupported},
		{"lzip", "LZIP\x01", unsupported},
		{"7z", "7z\xbc\xaf\x27\x1c", unsupported},
	}
	tarCodec = &codec{name: "tar", reader: streamed(func(r io.Reader) (io.ReadCloser, error) { return io.NopCloser(r), nil })}
	// bzip2Start has the number of the first block too, or of the end: a log may begin with BZh.
	bzip2Start = regexp.MustCompile(`^BZh[1-9](1AY&SY|\x17rE8P)`)
)

// codecOf returns how an open file is compressed, or nil. One that ends in .gz and begins
// otherwise is a damaged or half-written gzip file.
func codecOf(file *os.File, name string) *codec {
	var head [tarHeadLen]byte
	n, _ := file.ReadAt(head[:], 0) // the next read reports errors
	for _, c := range codecs {
		if n >= len(c.magic) && string(head[:len(c.magic)]) == c.magic && (c.name != "bzip2" || bzip2Start.Match(head[:n])) {
			return c
		}
	}
	if isTar(head[:n]) {
		return tarCodec
	}
	if isGzip(name) {
		return gzipCodec
	}
	return nil
}

// streamed reads a file from its start, whatever its offset, and unpacks a tar archive in it.
func streamed(open compression.Decoder) func(*os.File) (io.ReadCloser, error) {
	return func(file *os.File) (io.ReadCloser, error) {
		content, err := open(bufio.NewReaderSize(io.NewSectionReader(file, 0, math.MaxInt64), 64<<10))
		if err != nil {
			return nil, err
		}
		return untarred(content), nil
	}
}

// unsupported keeps the bytes of other formats from being taken for lines.
func unsupported(*os.File) (io.ReadCloser, error) { return nil, errors.ErrUnsupported }

// openZip needs the file's size, since the index is at its end.
func openZip(file *os.File) (io.ReadCloser, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	return compression.OpenZip(file, info.Size())
}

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

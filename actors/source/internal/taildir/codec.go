package taildir

import (
	"bufio"
	"errors"
	"io"
	"math"
	"os"
	"regexp"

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

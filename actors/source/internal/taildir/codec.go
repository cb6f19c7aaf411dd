package taildir

import (
	"bufio"
	"io"
	"math"
	"os"
	"regexp"

	"github.com/sluicehq/sluice/internal/compression"
)

// zstdWindowMax is that of zstd --long.
const zstdWindowMax = 128 << 20

// codec is a format of compressed files, known by their first bytes.
type codec struct {
	name  string
	magic string
	open  compression.Decoder // nil for zip, whose index is at its end
}

var (
	gzipCodec = &codec{"gzip", "\x1f\x8b\x08", compression.OpenGzip}
	codecs    = []*codec{
		gzipCodec,
		{"bzip2", "BZh", compression.OpenBzip2},
		{"lz4", "\x04\x22\x4d\x18", compression.OpenLZ4},
		{"zstd", "\x28\xb5\x2f\xfd", compression.ZstdDecoder(zstdWindowMax)},
		{"xz", "\xfd7zXZ\x00", compression.OpenXZ},
		{"zip", "PK\x03\x04", nil},
	}
	// bzip2Start has the number of the first block too, or of the end: a log may begin with BZh.
	bzip2Start = regexp.MustCompile(`^BZh[1-9](1AY&SY|\x17rE8P)`)
)

// codecOf returns how an open file is compressed, or nil. One that ends in .gz and begins
// otherwise is a damaged or half-written gzip file.
func codecOf(file *os.File, name string) *codec {
	var head [10]byte
	n, _ := file.ReadAt(head[:], 0) // the next read reports errors
	for _, c := range codecs {
		if n >= len(c.magic) && string(head[:len(c.magic)]) == c.magic && (c.name != "bzip2" || bzip2Start.Match(head[:n])) {
			return c
		}
	}
	if isGzip(name) {
		return gzipCodec
	}
	return nil
}

func (c *codec) reader(file *os.File) (io.ReadCloser, error) {
	if c.open != nil {
		return c.open(bufio.NewReaderSize(io.NewSectionReader(file, 0, math.MaxInt64), 64<<10))
	}
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	return compression.OpenZip(file, info.Size())
}

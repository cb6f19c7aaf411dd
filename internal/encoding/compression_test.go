package encoding_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

func TestReusedCodecsKeepNothingOfTheirLastUser(t *testing.T) {
	codecs := map[string]struct {
		encoder *compression.Encoder
		open    compression.Decoder
	}{
		"gzip":    {compression.Gzip, compression.OpenPooledGzip},
		"lz4":     {compression.LZ4, compression.OpenPooledLZ4},
		"zstd":    {compression.BatchZstd, compression.PooledZstdDecoder(1 << 20)},
		"zlib":    {compression.Zlib, compression.OpenZlib},
		"deflate": {compression.Deflate, compression.OpenDeflate},
		"bzip2":   {compression.Bzip2, compression.OpenBzip2},
	}
	for name, codec := range codecs {
		t.Run(name, func(t *testing.T) {
			const prefix, text = "header", "the second user"
			first := codec.encoder.Append(nil, bytes.Repeat([]byte("the first user "), 1000))
			before := bytes.Clone(first)
			second, found := bytes.CutPrefix(codec.encoder.Append([]byte(prefix), []byte(text)), []byte(prefix))
			if !found || !bytes.Equal(first, before) {
				t.Fatal("Append has overwritten its prefix or an earlier result")
			}
			for _, abandoned := range [][]byte{first, first[:len(first)/2], first[1:], nil} {
				_, _ = readUpTo(codec.open, abandoned, 1)
				if got, err := readUpTo(codec.open, second, 100); err != nil || string(got) != text {
					t.Errorf("after an abandoned stream of %d bytes: got %q, %v; want %q", len(abandoned), got, err, text)
				}
			}
		})
	}
}

func readUpTo(open compression.Decoder, compressed []byte, limit int64) ([]byte, error) {
	r, err := open(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return io.ReadAll(io.LimitReader(r, limit))
}

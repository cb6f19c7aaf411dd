package lz4frame

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pierrec/lz4/v4"

	"github.com/sluicehq/sluice/internal/gen"
)

func logText(size int) (text []byte) {
	for lines := gen.New(gen.Seed); len(text) < size; {
		text = lines.Next(text)
	}
	return text[:size]
}

// frameOf ends a block after every so many bytes. The low three bits of fields choose the optional ones.
func frameOf(t testing.TB, text []byte, every, fields int) []byte {
	t.Helper()
	var out bytes.Buffer
	w := lz4.NewWriter(&out)
	err := w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(fields&1 != 0),
		lz4.BlockChecksumOption(fields&2 != 0), lz4.SizeOption(uint64(len(text)*(fields>>2))))
	for block := range slices.Chunk(text, every) {
		_, written := w.Write(block)
		err = errors.Join(err, written, w.Flush())
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

var buffer = make([]byte, 4<<20)

func decodeFrame(to io.Writer, src []byte) error {
	f, err := Open(src)
	for err == nil {
		var block []byte
		if block, err = f.Next(buffer); err == nil {
			_, err = to.Write(block)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func TestFramesAreReadWithEveryOptionalField(t *testing.T) {
	noise := make([]byte, 70_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	text := slices.Concat(logText(150_000), noise, make([]byte, 70_000))
	for fields := range 8 {
		for _, c := range [][2]int{{0, 1}, {15, 1}, {16, 16}, {100, 7}, {len(text), 20_004}, {len(text), 1 << 20}} {
			var got bytes.Buffer
			if err := decodeFrame(&got, frameOf(t, text[:c[0]], c[1], fields)); err != nil || !bytes.Equal(got.Bytes(), text[:c[0]]) {
				t.Errorf("fields %03b, %d bytes in blocks of %d: got %d bytes, %v", fields, c[0], c[1], got.Len(), err)
			}
		}
	}
}

// wantAsLibrary allows only Open to be stricter than the library.
func wantAsLibrary(t *testing.T, src []byte) {
	t.Helper()
	if _, err := Open(src); err != nil {
		return
	}
	r := lz4.NewReader(bytes.NewReader(src))
	defer r.Reset(nil)
	want, wantErr := io.ReadAll(r)
	var got bytes.Buffer
	if err := decodeFrame(&got, src); (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got.Bytes(), want) {
		t.Fatalf("%x: got %d bytes, %v; want %d, %v", src, got.Len(), err, len(want), wantErr)
	}
}

func TestDamagedFramesAreJudgedAsByTheLibrary(t *testing.T) {
	for fields := range 8 {
		good := frameOf(t, logText(420), 400, fields)
		for bit := range 8 * len(good) {
			bad := bytes.Clone(good)
			bad[bit/8] ^= 1 << (bit % 8)
			wantAsLibrary(t, bad)
			if at := 6 + 8*(fields>>2); bit/8 < at { // and behind a right header checksum
				bad[at] = byte(checksum(bad[4:at]) >> 8)
				wantAsLibrary(t, bad)
			}
		}
	}
}

func FuzzFrame(f *testing.F) {
	for fields := range 8 {
		f.Add(frameOf(f, logText(420), 400, fields))
	}
	f.Add(frameOf(f, logText(10_000), 10_000, 0))
	f.Fuzz(wantAsLibrary)
}

func BenchmarkFrame(b *testing.B) {
	text := logText(300 << 10)
	for fields := range 2 {
		src := frameOf(b, text, len(text), fields)
		b.Run(fmt.Sprint("checksum=", fields == 1), func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				if err := decodeFrame(io.Discard, src); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

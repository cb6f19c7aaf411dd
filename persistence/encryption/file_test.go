package encryption

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

const appendFlags = os.O_CREATE | os.O_RDWR | os.O_APPEND

func contentOf(t *testing.T, f *File) []byte {
	t.Helper()
	size, err := f.Size()
	check(t, err)
	var b bytes.Buffer
	_, err = b.ReadFrom(io.NewSectionReader(f, 0, size+1))
	check(t, err)
	return b.Bytes()
}

func TestAFileBehavesLikeAPlainOneAcrossTruncationsAndTornTails(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	c, _ := newTestCipher(t)
	path := filepath.Join(t.TempDir(), "file")
	f, err := c.OpenFile(path, appendFlags)
	check(t, err)
	var want []byte
	for step := range 150 {
		switch rnd.IntN(5) {
		case 0, 1:
			p := randomBytes(rnd.IntN(3 * chunkBytes))
			_, err = f.Write(p)
			want = append(want, p...)
		case 2:
			want = want[:rnd.IntN(len(want)+1)]
			err = f.Truncate(int64(len(want)))
		case 3:
			err = f.Truncate(int64(len(want)))
		case 4: // a crash in a write leaves a part of a chunk, or zeros
			k := chunk{offset: int64(len(want)), length: 100}
			tail := c.Seal(k.appendHead(nil), make([]byte, k.length), f.context(k))
			if tail = tail[:rnd.IntN(len(tail))]; rnd.IntN(2) == 0 {
				clear(tail)
			}
			_, err = f.f.Write(tail)
			check(t, err)
			check(t, f.Close())
			f, err = c.OpenFile(path, appendFlags)
		}
		check(t, err)
		if got := contentOf(t, f); !bytes.Equal(got, want) {
			t.Fatalf("step %d: the file has %d bytes, and not the %d expected", step, len(got), len(want))
		}
	}
	check(t, f.Close())
}

func TestAFileShowsNoPlaintextAndIsBoundToItsName(t *testing.T) {
	c, _ := newTestCipher(t)
	path := filepath.Join(t.TempDir(), "file")
	f, err := c.OpenFile(path, appendFlags)
	check(t, err)
	_, err = f.Write([]byte("a staged event"))
	check(t, err)
	check(t, f.Close())
	if stored, _ := os.ReadFile(path); bytes.Contains(stored, []byte("staged")) {
		t.Error("the file holds plaintext")
	}
	check(t, os.Rename(path, path+"2"))
	f, err = c.OpenFile(path+"2", os.O_RDONLY)
	check(t, err)
	if got := contentOf(t, f); len(got) > 0 {
		t.Errorf("under another name it reads %q", got)
	}
	check(t, f.Close())
}

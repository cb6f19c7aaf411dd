//go:build unix && !purego

package lz4frame

import (
	"bytes"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/pierrec/lz4/v4"
	"golang.org/x/sys/unix"
)

const guardedBytes = 64 << 10

// guarded is memory between two pages that fault.
func guarded(t testing.TB) []byte {
	t.Helper()
	page := os.Getpagesize()
	all, err := unix.Mmap(-1, 0, guardedBytes+2*page, unix.PROT_NONE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Munmap(all) })
	inner := all[page:][:guardedBytes:guardedBytes]
	if err := unix.Mprotect(inner, unix.PROT_READ|unix.PROT_WRITE); err != nil {
		t.Fatal(err)
	}
	return inner
}

// blockChecker decodes a block at either end of guarded memory. What is accepted must be what the library reads.
func blockChecker(t testing.TB) func(t *testing.T, src []byte, room uint16) (accepted bool) {
	in, out := guarded(t), guarded(t)
	return func(t *testing.T, src []byte, room uint16) (accepted bool) {
		src = src[:min(len(src), guardedBytes)]
		n, err := lz4.UncompressBlock(src, buffer[:room])
		for _, c := range []cursor{{dst: out[:room], src: in[:len(src)]}, {dst: out[guardedBytes-int(room):], src: in[guardedBytes-len(src):]}} {
			copy(c.src, src)
			c.inEnd, c.lanes = len(src)-srcMargin, newDigest().lanes
			if accepted = c.decode(true); !accepted {
				continue
			}
			d := digest{lanes: c.lanes, size: uint64(c.hashed)}
			d.write(c.dst[c.hashed:c.out])
			if err != nil || !bytes.Equal(c.dst[:c.out], buffer[:n]) || d.sum() != checksum(buffer[:n]) {
				t.Fatalf("%x into %d bytes: got %d bytes with checksum %x; want %d with %x, %v", src, room, c.out, d.sum(), n, checksum(buffer[:n]), err)
			}
		}
		return accepted
	}
}

// randomBlock is valid, with lengths and offsets around those at which the decoder changes its way.
func randomBlock(random *rand.Rand) (block []byte, size int) {
	length := func() int { return []int{0, 0, 4, 8, 12, 14, 30, 267, 523}[random.IntN(9)] + random.IntN(4) }
	extend := func(n int) {
		for n -= 15; n >= 0; n -= 255 {
			block = append(block, byte(min(n, 255)))
		}
	}
	literals := func(n, match int) {
		block = append(block, byte(min(n, 15)<<4|min(match, 15)))
		extend(n)
		for range n {
			block = append(block, byte(random.Uint32()))
		}
		size += n
	}
	for range random.IntN(50) {
		match := length()
		literals(max(length(), 1-size), match)
		offset := min(size, []int{1 + length(), match + 3, match + 4, size}[random.IntN(4)])
		block = append(block, byte(offset), byte(offset>>8))
		extend(match)
		size += match + 4
	}
	literals(1+length(), 0)
	return block, size
}

func TestBlocksAreDecodedWithinTheirBuffers(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	random, accepts := rand.New(rand.NewPCG(seed, 0)), blockChecker(t)
	for range 2000 {
		block, size := randomBlock(random)
		if !accepts(t, block, uint16(size)) {
			t.Fatalf("%x is valid and was not decoded", block)
		}
		accepts(t, block, uint16(random.IntN(size)))
		accepts(t, block[:random.IntN(len(block))], guardedBytes-1)
		for range 10 {
			block[random.IntN(len(block))] = []byte{0, 0xfe, 0xff, byte(random.Uint32())}[random.IntN(4)]
			accepts(t, block, uint16(size+random.IntN(1000)))
		}
	}
}

func FuzzBlock(f *testing.F) {
	random, accepts := rand.New(rand.NewPCG(1, 2)), blockChecker(f)
	for range 8 {
		block, size := randomBlock(random)
		f.Add(block, uint16(size))
	}
	f.Fuzz(func(t *testing.T, src []byte, room uint16) { accepts(t, src, room) })
}

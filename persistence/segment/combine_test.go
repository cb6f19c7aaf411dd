package segment

import (
	"math/rand/v2"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
)

func TestTheChecksumOfAWholeFollowsFromItsParts(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	text := make([]byte, 3<<20)
	for i := range text {
		text[i] = byte(r.Uint32())
	}
	for _, n := range []int{0, 1, 2, 20, 21, 22, 61, 4096, 65537, 1 << 20, len(text)} {
		for _, at := range []int{0, 1, 21, n / 2, n} {
			if at > n {
				continue
			}
			a, b := text[:at], text[at:n]
			got := combine(checksum.Of(a), checksum.Of(b), len(b))
			if want := checksum.Of(text[:n]); got != want {
				t.Fatalf("%d bytes cut at %d: %08x, want %08x", n, at, got, want)
			}
		}
	}
}

func BenchmarkCombine(b *testing.B) {
	for b.Loop() {
		_ = combine(0x12345678, 0x9abcdef0, 65_537)
	}
}

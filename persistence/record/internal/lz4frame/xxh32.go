package lz4frame

import (
	"encoding/binary"
	"math/bits"
)

const (
	prime1 = 2654435761
	prime2 = 2246822519
	prime3 = 3266489917
	prime4 = 668265263
	prime5 = 374761393

	stripe = 16 // bytes: four for each lane
)

// digest is XXH32 with a seed of 0.
type digest struct {
	lanes [4]uint32
	size  uint64
	tail  [stripe]byte // the last size % stripe bytes
}

func newDigest() digest {
	return digest{lanes: [4]uint32{prime1 + prime2 - 1<<32, prime2, 0, 1<<32 - prime1}}
}

func checksum(b []byte) uint32 {
	d := newDigest()
	d.write(b)
	return d.sum()
}

func (d *digest) write(b []byte) {
	held := int(d.size % stripe)
	d.size += uint64(len(b))
	if held > 0 {
		n := copy(d.tail[held:], b)
		if held+n < stripe {
			return
		}
		d.mix(d.tail[:])
		b = b[n:]
	}
	d.mix(b)
	copy(d.tail[:], b[len(b)&^(stripe-1):])
}

// mix takes the whole stripes of b.
func (d *digest) mix(b []byte) {
	v0, v1, v2, v3 := d.lanes[0], d.lanes[1], d.lanes[2], d.lanes[3]
	for i := 0; i <= len(b)-stripe; i += stripe {
		s := b[i : i+stripe : i+stripe]
		v0, v1, v2, v3 = round(v0, s), round(v1, s[4:]), round(v2, s[8:]), round(v3, s[12:])
	}
	d.lanes = [4]uint32{v0, v1, v2, v3}
}

func round(lane uint32, b []byte) uint32 {
	return bits.RotateLeft32(lane+binary.LittleEndian.Uint32(b)*prime2, 13) * prime1
}

func (d *digest) sum() uint32 {
	h := uint32(prime5)
	if v := d.lanes; d.size >= stripe {
		h = bits.RotateLeft32(v[0], 1) + bits.RotateLeft32(v[1], 7) + bits.RotateLeft32(v[2], 12) + bits.RotateLeft32(v[3], 18)
	}
	h += uint32(d.size)
	tail := d.tail[:d.size%stripe]
	for ; len(tail) >= 4; tail = tail[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(tail)*prime3, 17) * prime4
	}
	for _, c := range tail {
		h = bits.RotateLeft32(h+uint32(c)*prime5, 11) * prime1
	}
	h = (h ^ h>>15) * prime2
	h = (h ^ h>>13) * prime3
	return h ^ h>>16
}

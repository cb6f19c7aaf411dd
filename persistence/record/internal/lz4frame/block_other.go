//go:build !amd64 || purego

package lz4frame

import "github.com/pierrec/lz4/v4"

// decodeBlock decodes src into dst, and leaves the checksum to its caller.
func decodeBlock(dst, src []byte, _ *digest) (block []byte, hashed int, err error) {
	n, err := lz4.UncompressBlock(src, dst)
	return dst[:n], 0, err
}

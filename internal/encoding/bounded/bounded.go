// Package bounded reads a file, stream or frame into memory, unless it exceeds a limit in bytes.
package bounded

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
)

// RefusedError is for input of the wrong size or type, as opposed to a read that failed.
type RefusedError struct{ error }

// ReadAll reads r to its end. Errors call it name.
func ReadAll(r io.Reader, name string, limit int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(data) > limit {
		return nil, RefusedError{fmt.Errorf("%s has more than %d bytes", name, limit)}
	}
	return data, nil
}

// ReadFile reads a file, which may be a pipe.
func ReadFile(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read only
	return ReadAll(f, path, limit)
}

// ReadRegular is [ReadFile] for a caller that must not wait for a pipe's writer.
func ReadRegular(path string, limit int) ([]byte, error) {
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, RefusedError{fmt.Errorf("%s is not a regular file", path)}
	}
	return ReadFile(path, limit)
}

// ReadFrame reads a big-endian length of four bytes, and returns that many.
func ReadFrame(r io.Reader, limit uint32) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(length[:])
	if size > limit {
		return nil, RefusedError{fmt.Errorf("a frame of %d bytes exceeds the limit of %d", size, limit)}
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

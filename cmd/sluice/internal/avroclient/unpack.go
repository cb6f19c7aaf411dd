package avroclient

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"github.com/sluicehq/sluice/internal/encoding/magic"
)

// unpack returns the lines of f, decompressed if need be. It refuses an archive, and a damaged
// file before any of it is sent.
func unpack(f *os.File) (io.ReadCloser, error) {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() { // a pipe's lines must not wait for a head
		return io.NopCloser(f), err
	}
	raw := func() io.Reader { return bufio.NewReader(io.NewSectionReader(f, 0, info.Size())) }
	head, err := headOf(raw())
	if err != nil {
		return nil, err
	}
	codec := magic.Codec(head)
	if codec == nil {
		return io.NopCloser(f), magic.CheckUnpacked(head)
	}
	trial, err := codec(raw())
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	defer func() { _ = trial.Close() }()
	if head, err = headOf(trial); err == nil {
		_, err = io.Copy(io.Discard, trial)
	}
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	if err := magic.CheckUnpacked(head); err != nil {
		return nil, err
	}
	return codec(raw())
}

func headOf(r io.Reader) (string, error) {
	head, err := io.ReadAll(io.LimitReader(r, magic.HeadBytes))
	return string(head), err
}

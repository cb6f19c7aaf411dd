package kafkaclient

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
)

func TestLinesThatWereReadBeforeAStopAreNotLost(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	in := bytes.NewReader(bytes.Repeat([]byte("0123456\n"), 100_000))
	given := 0
	err := EachLine(ctx, struct{ io.Reader }{in}, nil, func([]byte, int) error { // read in blocks, as a file is
		if given++; given == 10_000 {
			stop()
		}
		return nil
	})
	if taken := int(in.Size()) - in.Len(); given != taken/8 || given == 100_000 || !errors.Is(err, context.Canceled) {
		t.Errorf("of %d lines that were read %d were given on: %v", taken/8, given, err)
	}
}

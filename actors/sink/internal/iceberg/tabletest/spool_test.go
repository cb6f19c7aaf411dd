package tabletest_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
)

func TestALogReturnsWhatWasAppendedAndLeavesNoFile(t *testing.T) {
	dir := spool.Dir{Path: t.TempDir()}
	log := dir.NewLog()
	defer log.Close()
	content := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, i*i%400_000) }
	var extents []spool.Extent
	for i := range 700 {
		extents = append(extents, log.Append(content(i)))
	}
	inOrder := make([]int, len(extents))
	for i := range inOrder {
		inOrder[i] = i
	}
	for _, i := range append(inOrder, rand.New(rand.NewPCG(1, 2)).Perm(len(extents))...) {
		if got, err := log.Read(extents[i]); err != nil || !bytes.Equal(got, content(i)) {
			t.Fatalf("extent %d has %d bytes, want %d others: %v", i, len(got), len(content(i)), err)
		}
	}
	if entries, _ := os.ReadDir(dir.Path); len(entries) > 0 {
		t.Fatalf("a kill would leave %v", entries)
	}
}

func TestALogOnAFullDiskReturnsNothing(t *testing.T) {
	full := errors.New("the disk is full")
	log := spool.Dir{Path: t.TempDir(), Admit: func(int) error { return full }}.NewLog()
	defer log.Close()
	log.Append(make([]byte, spool.BufferBytes))
	if _, err := log.Read(log.Append([]byte("later"))); !errors.Is(err, full) || !errors.Is(log.Err(), full) {
		t.Fatalf("Read returned %v", err)
	}
}

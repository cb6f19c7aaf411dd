package backup_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
	"github.com/sluicehq/sluice/runtime/backup"
)

// The input has a line for each record: its kind, then its payload.
func FuzzArchive(f *testing.F) {
	archive := func(version byte, lines []byte) []byte {
		var records [][]byte
		for line := range bytes.SplitSeq(lines, []byte("\n")) {
			if len(line) > 0 {
				head := binary.BigEndian.AppendUint32([]byte{line[0]}, uint32(len(line)-1))
				records = append(records, append(head, line[1:]...))
			}
		}
		return joinRecords(fmt.Appendf(nil, "sluice backup %d\n", version), records)
	}
	seed := []byte("H{\"store\":{}}\nK\x01k\x01v\nFname\nDdata\nZ\x00\x01\x00\x00\nDmore\nE")
	if _, err := backup.Verify(f.Context(), bytes.NewReader(archive(3, seed)), nil); err != nil {
		f.Fatal(err)
	}
	f.Add(byte(3), seed, []byte{})
	f.Add(byte(1), []byte("H{}\nX{\"error\":\"full\"}"), []byte("K\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, version byte, lines, tail []byte) {
		file := append(archive(version, lines), tail...)
		fuzztest.LimitAllocation(t, len(file))
		if _, err := backup.Verify(t.Context(), bytes.NewReader(file), nil); err != nil {
			return
		}
		if _, err := backup.Verify(t.Context(), bytes.NewReader(file[:len(file)-1]), nil); !errors.Is(err, backup.ErrDamaged) {
			t.Errorf("without its last byte: got %v, want damage", err)
		}
	})
}

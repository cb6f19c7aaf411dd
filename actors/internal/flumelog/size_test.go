package flumelog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

func appendRecord(log []byte, kind uint32, txn, order int, body pb.Builder) []byte {
	header := pb.Builder{}.Fixed32(1, kind).Fixed64(2, uint64(txn)).Fixed64(3, uint64(order))
	record := append(body.Delimited(header.Delimited(nil)), 0)
	return append(binary.BigEndian.AppendUint32(append(log, opRecord), uint32(len(record))), record...)
}

// The fixture is too small to reach these bounds.
func TestImportReadsMoreLogsThanItKeepsOpenAndEventsLargerThanItsBuffer(t *testing.T) {
	dir := t.TempDir()
	var want []string
	for id := 1; id <= openMax+2; id++ {
		var log []byte
		sizes := []int{0, id}
		if id == 2 {
			sizes = []int{windowBytes - 50, 100, windowBytes + 1, 3 * windowBytes, 1}
		}
		for i, size := range sizes {
			body := strings.Repeat(string(rune('a'+i)), size)
			put := pb.Builder{}.Message(1, pb.Builder{}.String(2, body)).Fixed64(2, uint64(crc32.ChecksumIEEE([]byte(body))))
			log, want = appendRecord(log, typePut, id, id*10+i, put), append(want, "{} "+body+"\n")
		}
		log = appendRecord(log, typeCommit, id, id*10+9, pb.Builder{}.Fixed32(1, typePut))
		path := fmt.Sprintf("%s/log-%d", dir, id)
		must(t, os.WriteFile(path, log, 0o600))
		must(t, os.WriteFile(path+".meta", pb.Builder{}.Fixed32(1, version).Fixed32(2, uint32(id)).Delimited(nil), 0o600))
	}
	got, _, err := readAll(t, Channel{CheckpointDir: dir, DataDirs: []string{dir}}, Options{})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %d events that are not the %d written: %v", len(got), len(want), err)
	}
}

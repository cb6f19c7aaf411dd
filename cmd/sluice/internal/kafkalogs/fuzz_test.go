//go:build long

package kafkalogs

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
	"github.com/sluicehq/sluice/persistence/record"
)

func FuzzSegmentOfGroupOffsets(f *testing.F) {
	key := kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t"}
	value := kmsg.OffsetCommitValue{Version: 3, Offset: 7}
	var commit record.Builder
	commit.Add(key.AppendTo(nil), value.AppendTo(nil))
	f.Add([]byte(commit.Batch()), make([]byte, 100))
	f.Add((&kmsg.MessageV1{Magic: 1, Key: key.AppendTo(nil)}).AppendTo(nil), []byte(commit.Batch()))
	path := filepath.Join(f.TempDir(), "00000000000000000000.log")
	f.Fuzz(func(t *testing.T, first, rest []byte) {
		data := append(withLengthAndChecksum(first), rest...)
		fuzztest.LimitAllocation(t, len(data))
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		log := offsetLog{map[kmsg.OffsetCommitKey]offsetCommit{}, map[int64][]offsetCommit{}}
		var read []byte
		err := segment{path: path, bytes: int64(len(data))}.each(func(batch []byte, last int64) error {
			read = append(read, batch...)
			return eachRecord(log.apply)(batch, last)
		})
		if !bytes.HasPrefix(data, read) || err == nil && len(read) != len(data) {
			t.Errorf("read %x of %x (%v)", read, data, err)
		}
	})
}

func withLengthAndChecksum(batch []byte) []byte {
	b := bytes.Clone(batch)
	if len(b) < batchBytesMin {
		return b
	}
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-prefixBytes))
	if record.Batch(b).Magic() < 2 {
		binary.BigEndian.PutUint32(b[12:], crc32.ChecksumIEEE(b[16:]))
	} else {
		binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	}
	return b
}

func FuzzCheckpoint(f *testing.F) {
	f.Add([]byte("0\n2\norders 0 17\norders 1 5\n"))
	path := filepath.Join(f.TempDir(), "replication-offset-checkpoint")
	f.Fuzz(func(t *testing.T, text []byte) {
		fuzztest.LimitAllocation(t, len(text))
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readCheckpoint(path); err != nil && !errors.Is(err, ErrDamaged) {
			t.Errorf("got %v, want offsets or damage", err)
		}
	})
}

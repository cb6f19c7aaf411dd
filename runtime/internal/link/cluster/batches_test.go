//go:build long

package cluster

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/persistence/record"
)

func FuzzSplit(f *testing.F) {
	old := (&kmsg.MessageV1{Offset: 7, Magic: 1, Timestamp: 5, Value: []byte("value")}).AppendTo(nil)
	binary.BigEndian.PutUint32(old[8:], uint32(len(old)-lengthEnd))
	binary.BigEndian.PutUint32(old[lengthEnd:], crc32.ChecksumIEEE(old[magicAt:]))
	data := append(append(old, record.Blank(8, 20, 0)...), old[:20]...)
	if batches, err := Split(data); len(batches) != 2 || batches[0].Validate() != nil || batches[0].BaseOffset() != 7 || batches[0].MaxTimestamp() != 5 {
		f.Fatalf("an old message, a batch and a part of one: got %x (%v), want two batches", batches, err)
	}
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		batches, _ := Split(data)
		for _, b := range batches {
			if err := b.Check(); err != nil {
				t.Errorf("split returned %x: %v", b, err)
			}
		}
	})
}

package hdfs

import (
	"bytes"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
)

func encodePacket(offset int64, data []byte) []byte {
	return append(packet{offset: offset, data: &buffer{b: data}}.appendHead(nil), data...)
}

func decodePacket(wire []byte, offset int64) ([]byte, error) {
	d := packetDecoder{table: checksum.Table, chunk: chunkSize, offset: offset}
	return d.next(bytes.NewReader(wire))
}

func TestAPacketIsCheckedAndTrimmedToTheOffset(t *testing.T) {
	data := bytes.Repeat([]byte("0123456789"), 130)
	wire := encodePacket(1024, data)
	if got, err := decodePacket(wire, 1027); err != nil || !bytes.Equal(got, data[3:]) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
	if _, err := decodePacket(wire, 1023); err == nil {
		t.Error("a packet behind the wanted offset was accepted")
	}
	wire[len(wire)-1]++
	if _, err := decodePacket(wire, 1024); err == nil || !strings.Contains(err.Error(), "checksum mismatch at byte 2048") {
		t.Errorf("a damaged packet: %v", err)
	}
}

func FuzzPacketDecoder(f *testing.F) {
	f.Add(encodePacket(0, []byte("data")), int64(1))
	f.Add(encodePacket(512, nil), int64(512))
	f.Fuzz(func(t *testing.T, wire []byte, offset int64) {
		if data, err := decodePacket(wire, offset); err == nil && !bytes.Contains(wire, data) {
			t.Errorf("decoded %q, which was not sent", data)
		}
	})
}

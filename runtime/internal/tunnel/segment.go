package tunnel

import (
	"encoding/binary"
	"errors"
	"slices"
)

// Kind is what a Segment does.
type Kind uint8

// The numbers go over the wire.
const (
	kindOpen  Kind = 1 // begins a stream; its Data is the greeting
	kindData  Kind = 2
	kindAck   Kind = 3 // Seq is the next segment that the receiver wants
	kindReset Kind = 4 // ends a stream
	kindNote  Kind = 5 // belongs to no stream
	kindProbe Kind = 6 // with Seq 0, so that every release answers it as a repeat
)

// Segment is the one message between the tunnels of two nodes.
type Segment struct {
	Kind   Kind
	From   int32 // the sender's node
	Stream uint64
	Seq    uint64
	Data   []byte
}

const headerBytes = 1 + 4 + 8 + 8

// AppendBinary appends the wire form of s.
func (s *Segment) AppendBinary(b []byte) ([]byte, error) {
	b = binary.BigEndian.AppendUint32(append(b, byte(s.Kind)), uint32(s.From))
	b = binary.BigEndian.AppendUint64(b, s.Stream)
	b = binary.BigEndian.AppendUint64(b, s.Seq)
	return append(b, s.Data...), nil
}

// UnmarshalBinary reads the wire form, and keeps no part of b.
func (s *Segment) UnmarshalBinary(b []byte) error {
	if len(b) < headerBytes || len(b) > headerBytes+segmentBytes {
		return errors.New("tunnel segment has a wrong size")
	}
	*s = Segment{Kind: Kind(b[0]), From: int32(binary.BigEndian.Uint32(b[1:])), Stream: binary.BigEndian.Uint64(b[5:]), Seq: binary.BigEndian.Uint64(b[13:])}
	if len(b) > headerBytes {
		s.Data = slices.Clone(b[headerBytes:])
	}
	return nil
}

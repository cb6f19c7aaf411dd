package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// envelope is a message of an actor for one of another node.
//
//	1   flags: 1 a pointer is sent, 2 there is a sender, 4 for the actor's system mailbox
//	2   number of the message, see wire.go
//	    length (varint) and id of the receiver; the same of the sender, if any
//	    the message, to the end
type envelope struct {
	number   uint16
	pointer  bool
	system   bool
	to, from string
	body     []byte
}

const (
	isPointer = 1 << iota
	hasSender
	isSystem
)

// idMax bounds an actor's id on the wire.
const idMax = 1024

var errEnvelope = errors.New("not a sluice message")

// appendHead writes all of e but its body.
func (e *envelope) appendHead(b []byte) []byte {
	var flags byte
	if e.pointer {
		flags |= isPointer
	}
	if e.from != "" {
		flags |= hasSender
	}
	if e.system {
		flags |= isSystem
	}
	b = append(b, flags)
	b = binary.LittleEndian.AppendUint16(b, e.number)
	b = append(binary.AppendUvarint(b, uint64(len(e.to))), e.to...)
	if e.from != "" {
		b = append(binary.AppendUvarint(b, uint64(len(e.from))), e.from...)
	}
	return b
}

func readEnvelope(b []byte) (e envelope, err error) {
	if len(b) < 3 || b[0] > isPointer|hasSender|isSystem {
		return e, errEnvelope
	}
	flags := b[0]
	e.pointer, e.system = flags&isPointer != 0, flags&isSystem != 0
	e.number = binary.LittleEndian.Uint16(b[1:])
	b = b[3:]
	if e.to, b, err = readID(b); err != nil {
		return e, fmt.Errorf("receiver: %w", err)
	}
	if flags&hasSender != 0 {
		if e.from, b, err = readID(b); err != nil {
			return e, fmt.Errorf("sender: %w", err)
		}
	}
	e.body = b
	return e, nil
}

func readID(b []byte) (string, []byte, error) {
	n, k := binary.Uvarint(b)
	if k <= 0 || n == 0 || n > idMax || n > uint64(len(b)-k) {
		return "", nil, errEnvelope
	}
	return string(b[k : k+int(n)]), b[k+int(n):], nil
}

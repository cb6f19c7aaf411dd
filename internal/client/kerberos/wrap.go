package kerberos

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/jcmturner/gokrb5/v8/crypto/etype"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
)

// The Wrap token of RFC 4121, section 4.2.6.2: ID (2 bytes), flags, filler, extra count (2),
// right rotation count (2), sequence number (8), data.
const (
	wrapHeaderBytes = 16
	// maxWrapOverhead is two headers, a confounder, the longest checksum and room for padding.
	maxWrapOverhead = 2*wrapHeaderBytes + 16 + 24 + 16

	flagFromAcceptor, flagSealed, flagAcceptorSubkey = 1, 2, 4
)

var errIntegrity = errors.New("a message from the peer failed its Kerberos integrity check")

// wrapper protects the messages of an established context. One goroutine may wrap while
// another unwraps.
type wrapper struct {
	key                 types.EncryptionKey
	etype               etype.EType
	flags               byte // of the tokens that it sends
	sendSeq, receiveSeq uint64
}

// usageOf is the key usage of a token, which depends on who sent it.
func usageOf(flags byte) uint32 {
	if flags&flagFromAcceptor != 0 {
		return keyusage.GSSAPI_ACCEPTOR_SEAL
	}
	return keyusage.GSSAPI_INITIATOR_SEAL
}

func wrapHeader(flags byte, extra uint16, seq uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{5, 4, flags, 0xff, byte(extra >> 8), byte(extra), 0, 0}, seq)
}

func (w *wrapper) wrap(message []byte, seal bool) ([]byte, error) {
	seq := w.sendSeq
	w.sendSeq++
	if seal {
		header := wrapHeader(w.flags|flagSealed, 0, seq)
		_, sealed, err := w.etype.EncryptMessage(w.key.KeyValue, slices.Concat(message, header), usageOf(w.flags))
		return append(header, sealed...), err
	}
	sum, err := w.etype.GetChecksumHash(w.key.KeyValue, slices.Concat(message, wrapHeader(w.flags, 0, seq)), usageOf(w.flags))
	return slices.Concat(wrapHeader(w.flags, uint16(len(sum)), seq), message, sum), err
}

// unwrap accepts only the next message of the peer, and only a sealed one if mustSeal is set.
func (w *wrapper) unwrap(token []byte, mustSeal bool) ([]byte, error) {
	if len(token) <= wrapHeaderBytes || token[0] != 5 || token[1] != 4 || token[3] != 0xff {
		return nil, errors.New("a message from the peer is not a Kerberos Wrap token")
	}
	flags, extra, body := token[2], binary.BigEndian.Uint16(token[4:]), token[wrapHeaderBytes:]
	if (flags^w.flags)&flagFromAcceptor == 0 || mustSeal && flags&flagSealed == 0 || binary.BigEndian.Uint64(token[8:]) != w.receiveSeq {
		return nil, errIntegrity
	}
	if rotation := int(binary.BigEndian.Uint16(token[6:])) % len(body); rotation > 0 {
		body = slices.Concat(body[rotation:], body[:rotation])
	}
	var message []byte
	if flags&flagSealed != 0 {
		plain, err := decrypt(w.key, usageOf(flags), body)
		end := len(plain) - wrapHeaderBytes - int(extra)
		if err != nil || end < 0 || !bytes.HasSuffix(plain, wrapHeader(flags, extra, w.receiveSeq)) {
			return nil, errIntegrity
		}
		message = plain[:end]
	} else {
		end := len(body) - int(extra)
		if end < 0 || !w.etype.VerifyChecksum(w.key.KeyValue, slices.Concat(body[:end], wrapHeader(flags, 0, w.receiveSeq)), body[end:], usageOf(flags)) {
			return nil, errIntegrity
		}
		message = body[:end]
	}
	w.receiveSeq++
	return message, nil
}

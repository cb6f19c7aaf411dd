package hadoopsasl

import (
	"bytes"
	"crypto/cipher"
	"crypto/des"
	"crypto/hmac"
	"crypto/md5"
	"crypto/rc4"
	"encoding/binary"
	"errors"
	"hash"
)

// A token is the message, padding for a block cipher and the MAC, all encrypted with
// privacy, then a trailer: the message type and the sequence number.
const (
	digestMACBytes     = 10
	digestTrailerBytes = 6
	maxDigestOverhead  = des.BlockSize + digestMACBytes + digestTrailerBytes
)

var errDigestIntegrity = errors.New("a message from the server failed its integrity check")

// digestLayer is the security layer of DIGEST-MD5 (RFC 2831, sections 2.3 and 2.4).
type digestLayer struct {
	send, receive digestDirection
	maxSend       int
}

type digestDirection struct {
	mac    hash.Hash
	crypt  func(dst, src []byte) // nil without privacy
	padded bool
	seq    uint32
}

func (d *digest) layer() (*digestLayer, error) {
	send, sendErr := newDirection(d.secret, "client-to-server", d.cipher, cipher.NewCBCEncrypter)
	receive, receiveErr := newDirection(d.secret, "server-to-client", d.cipher, cipher.NewCBCDecrypter)
	return &digestLayer{send: send, receive: receive, maxSend: d.maxBuffer - maxDigestOverhead}, errors.Join(sendErr, receiveErr)
}

func newDirection(secret []byte, way, cipherName string, mode func(cipher.Block, []byte) cipher.BlockMode) (digestDirection, error) {
	d := digestDirection{mac: hmac.New(md5.New, md5Of(string(secret)+"Digest session key to "+way+" signing key magic constant"))}
	key := md5Of(string(secret) + "Digest H(A1) to " + way + " sealing key magic constant")
	switch cipherName {
	case "rc4":
		stream, err := rc4.NewCipher(key)
		if err != nil {
			return d, err
		}
		d.crypt = stream.XORKeyStream
	case "3des":
		k1, k2 := desKey(key[:7]), desKey(key[7:14])
		block, err := des.NewTripleDESCipher(bytes.Join([][]byte{k1, k2, k1}, nil))
		if err != nil {
			return d, err
		}
		d.crypt, d.padded = mode(block, key[8:]).CryptBlocks, true
	}
	return d, nil
}

// desKey spreads 56 bits over 8 bytes. The parity bits are ignored by the cipher.
func desKey(seven []byte) []byte {
	bits := binary.BigEndian.Uint64(append([]byte{0}, seven...))
	key := make([]byte, 8)
	for i := range key {
		key[i] = byte(bits>>(49-7*i)) << 1
	}
	return key
}

// sign returns the MAC and the trailer of the next message.
func (d *digestDirection) sign(message []byte) (mac, trailer []byte) {
	trailer = binary.BigEndian.AppendUint32([]byte{0, 1}, d.seq)
	d.seq++
	d.mac.Reset()
	d.mac.Write(trailer[2:])
	d.mac.Write(message)
	return d.mac.Sum(nil)[:digestMACBytes], trailer
}

func (l *digestLayer) MaxSend() int { return l.maxSend }

func (l *digestLayer) Wrap(message []byte) ([]byte, error) {
	mac, trailer := l.send.sign(message)
	token := append(make([]byte, 0, len(message)+maxDigestOverhead), message...)
	if l.send.padded {
		padding := des.BlockSize - (len(message)+digestMACBytes)%des.BlockSize
		token = append(token, bytes.Repeat([]byte{byte(padding)}, padding)...)
	}
	token = append(token, mac...)
	if l.send.crypt != nil {
		l.send.crypt(token, token)
	}
	return append(token, trailer...), nil
}

// Unwrap decrypts in place.
func (l *digestLayer) Unwrap(token []byte) ([]byte, error) {
	size := len(token) - digestTrailerBytes
	if size < digestMACBytes || l.receive.padded && size%des.BlockSize != 0 {
		return nil, errDigestIntegrity
	}
	if l.receive.crypt != nil {
		l.receive.crypt(token[:size], token[:size])
	}
	message, signature := token[:size-digestMACBytes], token[size-digestMACBytes:]
	if l.receive.padded {
		padding := int(message[len(message)-1])
		if padding == 0 || padding > min(des.BlockSize, len(message)) {
			return nil, errDigestIntegrity
		}
		message = message[:len(message)-padding]
	}
	if mac, trailer := l.receive.sign(message); !hmac.Equal(signature, append(mac, trailer...)) {
		return nil, errDigestIntegrity
	}
	return message, nil
}

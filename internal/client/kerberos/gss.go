package kerberos

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/crypto/etype"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// The context tokens of RFC 4121, section 4.1.
const (
	gssTokenTag = 0x60
	krb5OID     = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02" // 1.2.840.113554.1.2.2 in DER
	tokenAPReq  = "\x01\x00"
	tokenAPRep  = "\x02\x00"
	tokenError  = "\x03\x00"

	gssMutual, gssReplay, gssSequence, gssConfidentiality, gssIntegrity = 2, 4, 8, 16, 32
)

// der encodes one element.
func der(tag asn1.Tag, content ...[]byte) []byte {
	var b cryptobyte.Builder
	b.AddASN1(tag, func(b *cryptobyte.Builder) { b.AddBytes(slices.Concat(content...)) })
	return b.BytesOrPanic() // only a tag of several bytes fails
}

// initiator is a GSS-API context that waits for the service's reply.
type initiator struct {
	sessionKey types.EncryptionKey
	sent       types.Authenticator
}

// initiate returns the first token of a context with mutual authentication.
func initiate(t *ticket, now time.Time) (*initiator, []byte, error) {
	auth, err := t.authenticator(now)
	if err != nil {
		return nil, nil, err
	}
	// The subkey is always AES: with the RC4 or 3DES session key of an old realm, message
	// tokens would have other formats.
	subkeyType, subkeySize := t.key.KeyType, len(t.key.KeyValue)
	if !isAES(subkeyType) {
		subkeyType, subkeySize = etypeID.AES128_CTS_HMAC_SHA1_96, 16
	}
	if err := auth.GenerateSeqNumberAndSubKey(subkeyType, subkeySize); err != nil {
		return nil, nil, err
	}
	checksum := make([]byte, 24) // the length of the channel bindings, no bindings, the flags
	checksum[0] = 16
	binary.LittleEndian.PutUint32(checksum[20:], gssMutual|gssReplay|gssSequence|gssConfidentiality|gssIntegrity)
	auth.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: checksum}

	request, err := messages.NewAPReq(t.wire, t.key, auth)
	if err != nil {
		return nil, nil, err
	}
	types.SetFlag(&request.APOptions, flags.APOptionMutualRequired)
	encoded, err := request.Marshal()
	if err != nil {
		return nil, nil, err
	}
	return &initiator{sessionKey: t.key, sent: auth}, der(gssTokenTag, []byte(krb5OID+tokenAPReq), encoded), nil
}

func isAES(enctype int32) bool { return slices.Contains(enctypesNamed("aes"), enctype) }

// finish checks that the service could read our authenticator, which proves its identity.
func (i *initiator) finish(token []byte) (*wrapper, error) {
	var body cryptobyte.String
	if input := cryptobyte.String(token); !input.ReadASN1(&body, gssTokenTag) {
		return nil, errors.New("the server's reply is not a GSS-API token")
	}
	if encoded, ok := bytes.CutPrefix(body, []byte(krb5OID+tokenError)); ok {
		var refusal messages.KRBError
		if refusal.Unmarshal(encoded) == nil {
			return nil, &kdcError{refusal}
		}
	}
	var reply messages.APRep
	if encoded, ok := bytes.CutPrefix(body, []byte(krb5OID+tokenAPRep)); !ok || reply.Unmarshal(encoded) != nil {
		return nil, errors.New("the server's reply is not a Kerberos AP-REP")
	}
	var part messages.EncAPRepPart
	plain, err := decrypt(i.sessionKey, keyusage.AP_REP_ENCPART, reply.EncPart.Cipher)
	if err != nil || part.Unmarshal(plain) != nil || !part.CTime.Equal(i.sent.CTime) || part.Cusec != i.sent.Cusec {
		return nil, errors.New("the server did not prove its identity")
	}
	w := &wrapper{key: i.sent.SubKey, sendSeq: uint64(i.sent.SeqNumber), receiveSeq: uint64(uint32(part.SequenceNumber))}
	if len(part.Subkey.KeyValue) > 0 {
		w.key, w.flags = part.Subkey, flagAcceptorSubkey
	}
	if !isAES(w.key.KeyType) {
		return nil, fmt.Errorf("the server chose encryption type %d; give its principal an AES key", w.key.KeyType)
	}
	w.etype, err = crypto.GetEtype(w.key.KeyType)
	return w, err
}

const spnegoOID = "\x06\x06\x2b\x06\x01\x05\x05\x02" // 1.3.6.1.5.5.2 in DER

// Negotiate returns the value of an Authorization header (RFC 4559) for one request to an
// HTTP server, whose service is usually HTTP/host. It authenticates the client; TLS
// authenticates the server.
func (c *Client) Negotiate(ctx context.Context, service Principal) (string, error) {
	t, err := c.serviceTicket(ctx, service)
	if err != nil {
		return "", err
	}
	_, token, err := initiate(t, c.now())
	if err != nil {
		return "", err
	}
	field := func(n asn1.Tag, content []byte) []byte { return der(n.Constructed().ContextSpecific(), content) }
	negTokenInit := der(asn1.SEQUENCE, field(0, der(asn1.SEQUENCE, []byte(krb5OID))), field(2, der(asn1.OCTET_STRING, token)))
	return "Negotiate " + base64.StdEncoding.EncodeToString(der(gssTokenTag, []byte(spnegoOID), field(0, negTokenInit))), nil
}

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

package kerberos

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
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

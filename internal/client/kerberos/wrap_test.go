package kerberos

import (
	"bytes"
	"slices"
	"testing"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
)

func testWrapper(*testing.T) *wrapper {
	return &wrapper{key: types.EncryptionKey{KeyType: 17, KeyValue: []byte("0123456789abcdef")}, etype: crypto.Aes128CtsHmacSha96{}}
}

// acceptorToken is a server's first token, rotated as Windows rotates its tokens.
func acceptorToken(t *testing.T, message []byte, seal bool) []byte {
	t.Helper()
	w := testWrapper(t)
	header := wrapHeader(flagFromAcceptor|flagSealed, 0, 0)
	_, body, err := w.etype.EncryptMessage(w.key.KeyValue, slices.Concat(message, header), keyusage.GSSAPI_ACCEPTOR_SEAL)
	if !seal {
		body, err = w.etype.GetChecksumHash(w.key.KeyValue, slices.Concat(message, wrapHeader(flagFromAcceptor, 0, 0)), keyusage.GSSAPI_ACCEPTOR_SEAL)
		header, body = wrapHeader(flagFromAcceptor, uint16(len(body)), 0), slices.Concat(message, body)
	}
	if err != nil {
		t.Fatal(err)
	}
	header[7] = 12
	return slices.Concat(header, body[len(body)-12:], body[:len(body)-12])
}

func TestOnlyTheServersNextUnchangedMessageIsAccepted(t *testing.T) {
	for _, seal := range []bool{false, true} {
		token, w := acceptorToken(t, []byte("hello"), seal), testWrapper(t)
		for i := range token {
			changed := bytes.Clone(token)
			changed[i] ^= 1
			if _, err := w.unwrap(changed, seal); err == nil {
				t.Errorf("sealed %v: a change of byte %d was accepted", seal, i)
			}
		}
		if got, err := w.unwrap(token, seal); err != nil || string(got) != "hello" {
			t.Errorf("sealed %v: got %q, %v", seal, got, err)
		}
		if _, err := w.unwrap(token, seal); err == nil {
			t.Errorf("sealed %v: a repeated message was accepted", seal)
		}
		own, _ := testWrapper(t).wrap([]byte("hello"), seal)
		if _, err := testWrapper(t).unwrap(own, seal); err == nil || bytes.Contains(own, []byte("hello")) == seal {
			t.Errorf("sealed %v: the client's own token %q gave %v", seal, own, err)
		}
	}
	if _, err := testWrapper(t).unwrap(acceptorToken(t, []byte("hello"), false), true); err == nil {
		t.Error("with privacy an unencrypted message was accepted")
	}
}

func TestTheClientNeverAgreesToAProtectionItDoesNotList(t *testing.T) {
	s := &SASL{wanted: []QOP{Privacy}, wrapper: testWrapper(t)}
	_, err := s.Step(acceptorToken(t, []byte{byte(Authentication | Integrity), 1, 0, 0}, false))
	wantError(t, err, "requires the protection authentication or integrity", "configured for privacy")

	s = &SASL{wanted: []QOP{Privacy, Integrity, Authentication}, wrapper: testWrapper(t)}
	if _, err := s.Step(acceptorToken(t, []byte{byte(Authentication | Integrity), 1, 0, 0}, false)); err != nil || s.QOP() != Integrity {
		t.Errorf("agreed on %v, %v, want integrity", s.QOP(), err)
	}
}

package kerberos

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"golang.org/x/crypto/cryptobyte"
)

// QOP is a SASL quality of protection, or a set of them. The values are the bits of RFC 4752.
type QOP byte

// The qualities of protection.
const (
	Authentication QOP = 1 << iota // messages are sent as they are
	Integrity                      // messages are signed
	Privacy                        // messages are signed and encrypted
)

func (q QOP) String() string {
	var names []string
	for i, name := range []string{"authentication", "integrity", "privacy"} {
		if q&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	if names == nil {
		return "nothing"
	}
	return strings.Join(names, " or ")
}

// QOPError says that client and server have no quality of protection in common.
type QOPError struct{ Client, Server QOP }

func (e *QOPError) Error() string {
	return fmt.Sprintf("the server requires the protection %s, but the client is configured for %s", e.Server, e.Client)
}

// ChooseQOP returns the first of wanted that is in the set offered, or a *QOPError.
func ChooseQOP(wanted []QOP, offered QOP) (QOP, error) {
	if i := slices.IndexFunc(wanted, func(q QOP) bool { return q&offered != 0 }); i >= 0 {
		return wanted[i], nil
	}
	err := &QOPError{Server: offered}
	for _, q := range wanted {
		err.Client |= q
	}
	return 0, err
}

// SASL is the client's side of one exchange of the GSSAPI mechanism (RFC 4752), and then
// its security layer. One goroutine may call Wrap while another calls Unwrap.
type SASL struct {
	wanted    []QOP
	initiator *initiator
	wrapper   *wrapper // set once the server has proved its identity
	qop       QOP      // set once the exchange is complete
	maxSend   int
}

// SASL starts an exchange with a service and returns the initial response. wanted lists the
// acceptable qualities of protection, the preferred one first.
func (c *Client) SASL(ctx context.Context, service Principal, wanted []QOP) (*SASL, []byte, error) {
	t, err := c.serviceTicket(ctx, service)
	if err != nil {
		return nil, nil, err
	}
	i, token, err := initiate(t, c.now())
	return &SASL{wanted: wanted, initiator: i}, token, err
}

// Step answers a challenge of the server. The answer must be sent even if it is empty.
func (s *SASL) Step(challenge []byte) (response []byte, err error) {
	switch {
	case s.Done():
		return nil, errors.New("the server sent a challenge after the GSSAPI exchange was complete")
	case s.wrapper == nil:
		s.wrapper, err = s.initiator.finish(challenge)
		return []byte{}, err
	}
	offer, err := s.wrapper.unwrap(challenge, false)
	if err != nil {
		return nil, err
	}
	if len(offer) != 4 {
		return nil, errors.New("the server's offer of GSSAPI security layers is malformed")
	}
	qop, err := ChooseQOP(s.wanted, QOP(offer[0]))
	if err != nil {
		return nil, err
	}
	choice := []byte{byte(qop), 0, 0, 0}
	if qop != Authentication {
		choice[1] = 0x10 // we receive tokens of 1 MiB
		if s.maxSend = (int(offer[1])<<16 | int(offer[2])<<8 | int(offer[3])) - maxWrapOverhead; s.maxSend <= 0 {
			return nil, errors.New("the server's GSSAPI receive buffer is too small")
		}
	}
	s.qop = qop
	return s.wrapper.wrap(choice, false)
}

// Done reports whether the server has proved its identity and a QOP is agreed.
func (s *SASL) Done() bool { return s.qop != 0 }

// QOP is what was agreed. With Authentication, Wrap and Unwrap are not used.
func (s *SASL) QOP() QOP { return s.qop }

// MaxSend is the size of the largest message that Wrap may be given.
func (s *SASL) MaxSend() int { return s.maxSend }

// Wrap protects a message for the server.
func (s *SASL) Wrap(message []byte) ([]byte, error) { return s.wrapper.wrap(message, s.qop == Privacy) }

// Unwrap checks the server's next token and returns its message, which may share its memory.
func (s *SASL) Unwrap(token []byte) ([]byte, error) { return s.wrapper.unwrap(token, s.qop == Privacy) }

// MaxTokenBytes bounds a token of a SASL exchange. Active Directory's largest have 64 KiB.
const MaxTokenBytes = 128 << 10

var errMalformedToken = errors.New("the client's token is not a Kerberos AP-REQ")

// ServerSASL is the service's side of one exchange of the GSSAPI mechanism (RFC 4752). It
// offers no security layer, like Kafka and Flume. The identity is always the ticket's: nobody
// may act as another. See [ServerSASL.CheckAuthorizationID].
type ServerSASL struct {
	acceptor *Acceptor
	next     func(response []byte) ([]byte, error) // nil once the exchange has ended
	wrapper  *wrapper
	client   Principal
	expires  time.Time
	authzID  string
	done     bool
}

// SASL starts an exchange.
func (a *Acceptor) SASL() *ServerSASL {
	s := &ServerSASL{acceptor: a}
	s.next = s.accept
	return s
}

// Step takes the client's next token and returns the challenge to send. After an error the
// exchange is over.
func (s *ServerSASL) Step(response []byte) (challenge []byte, err error) {
	step := s.next
	s.next = nil
	switch {
	case step == nil:
		return nil, errors.New("the GSSAPI exchange has ended")
	case len(response) > MaxTokenBytes:
		return nil, fmt.Errorf("the client's token has %d bytes; the limit is %d", len(response), MaxTokenBytes)
	}
	// gokrb5 indexes its input unchecked in places. The known ones are guarded; an unknown
	// one must not let an unauthenticated client stop the process.
	defer func() {
		if recover() != nil {
			challenge, err = nil, errMalformedToken
		}
	}()
	return step(response)
}

// Done reports whether the client is authenticated.
func (s *ServerSASL) Done() bool { return s.done }

// Client is the principal in the ticket, once that is decrypted. It is authenticated only
// when Done is true.
func (s *ServerSASL) Client() Principal { return s.client }

// Expires is the end of the ticket, with the clock skew that is tolerated. It is set when Done is true.
func (s *ServerSASL) Expires() time.Time { return s.expires }

// CheckAuthorizationID fails if the client has asked to act as somebody else (RFC 4752,
// section 3.2). The protocol decides whether it is then refused, or goes on as itself.
func (s *ServerSASL) CheckAuthorizationID() error {
	own := s.client.String()
	if s.authzID == "" || s.authzID == own || s.authzID+"@"+s.client.Realm == own {
		return nil
	}
	return fmt.Errorf("the authorization id %.100q is not granted: the ticket is that of %s", s.authzID, own)
}

// accept takes the first context token (RFC 4121, section 4.1).
func (s *ServerSASL) accept(token []byte) ([]byte, error) {
	var body cryptobyte.String
	if input := cryptobyte.String(token); !input.ReadASN1(&body, gssTokenTag) {
		return nil, errMalformedToken
	}
	var request messages.APReq
	if encoded, ok := bytes.CutPrefix(body, []byte(krb5OID+tokenAPReq)); !ok || request.Unmarshal(encoded) != nil {
		return nil, errMalformedToken
	}
	p, err := s.acceptor.verify(request)
	if s.client = p.client; err != nil {
		return nil, err
	}
	s.expires = p.expires
	checksum := p.auth.Cksum
	if checksum.CksumType != chksumtype.GSSAPI || len(checksum.Checksum) < 24 {
		return nil, errors.New("the authenticator has no GSS-API checksum")
	}
	s.wrapper = &wrapper{key: p.sessionKey, flags: flagFromAcceptor, sendSeq: uint64(uint32(p.auth.SeqNumber))}
	if len(p.auth.SubKey.KeyValue) > 0 {
		s.wrapper.key = p.auth.SubKey
	}
	if !isAES(s.wrapper.key.KeyType) {
		return nil, fmt.Errorf("the client chose encryption type %d; give the service's principal an AES key and allow AES in the client's krb5.conf", s.wrapper.key.KeyType)
	}
	if s.wrapper.etype, err = crypto.GetEtype(s.wrapper.key.KeyType); err != nil {
		return nil, err
	}
	// Java's clients do not ask for mutual authentication unless they want a security layer.
	if binary.LittleEndian.Uint32(checksum.Checksum[20:])&gssMutual == 0 && request.APOptions.At(flags.APOptionMutualRequired) == 0 {
		return s.offer(nil)
	}
	s.wrapper.flags |= flagAcceptorSubkey
	var fresh types.Authenticator // only for its random subkey and sequence number
	if err := fresh.GenerateSeqNumberAndSubKey(s.wrapper.key.KeyType, len(s.wrapper.key.KeyValue)); err != nil {
		return nil, err
	}
	s.wrapper.key, s.wrapper.sendSeq = fresh.SubKey, uint64(fresh.SeqNumber|1) // zero would not be encoded
	reply, err := replyToken(p.sessionKey, messages.EncAPRepPart{CTime: p.auth.CTime, Cusec: p.auth.Cusec, Subkey: fresh.SubKey, SequenceNumber: int64(s.wrapper.sendSeq)})
	if err == nil {
		s.next = s.offer
	}
	return reply, err
}

// replyToken is the AP-REP, with which the service proves that it has read the authenticator.
func replyToken(sessionKey types.EncryptionKey, part messages.EncAPRepPart) ([]byte, error) {
	plain, err := asn1.Marshal(part)
	if err != nil {
		return nil, err
	}
	encrypted, err := crypto.GetEncryptedData(asn1tools.AddASNAppTag(plain, asnAppTag.EncAPRepPart), sessionKey, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	reply, err := asn1.Marshal(messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: encrypted})
	return der(gssTokenTag, []byte(krb5OID+tokenAPRep), asn1tools.AddASNAppTag(reply, asnAppTag.APREP)), err
}

func (s *ServerSASL) offer([]byte) ([]byte, error) {
	token, err := s.wrapper.wrap([]byte{byte(Authentication), 0, 0, 0}, false)
	if err == nil {
		s.next = s.choice
	}
	return token, err
}

func (s *ServerSASL) choice(token []byte) ([]byte, error) {
	// This is the context's only message from the client, so there is no order to check,
	// and clients built on gokrb5 number it zero whatever they announced.
	if len(token) >= wrapHeaderBytes {
		s.wrapper.receiveSeq = binary.BigEndian.Uint64(token[8:])
	}
	choice, err := s.wrapper.unwrap(token, false)
	if err != nil {
		return nil, err
	}
	if len(choice) < 4 || QOP(choice[0]) != Authentication {
		return nil, errors.New("the client chose a GSSAPI security layer, but none is offered; use TLS")
	}
	s.authzID = strings.TrimRight(string(choice[4:]), "\x00") // clients in C may send the terminator
	s.done = true
	return nil, nil
}

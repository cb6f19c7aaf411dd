package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const saslHandshakeKey = 17

// SaslHandshake (17), versions 0 and 1: the client chooses a mechanism. Its messages
// then come bare after version 0, and in SaslAuthenticate after version 1. On a listener
// without SASL, and in a session that does not expire, the answer is ILLEGAL_SASL_STATE.
//
// The SASL handlers block the connection's reader on purpose: what a client has
// pipelined behind a login is read only once its outcome is known.
func saslHandshake(r *request) {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	switch s := r.conn.session; {
	case s == nil, s.state == authenticated && !s.mayReauthenticate():
		resp.ErrorCode = kerr.IllegalSaslState.Code
	case s.state == wantAuthenticate:
		s.refuse(errors.New("a second SaslHandshake in one login"), r.came)
		resp.ErrorCode = kerr.IllegalSaslState.Code
	default:
		s.handshake(r, resp)
	}
	r.answer(resp)
}

func (s *session) handshake(r *request, resp *kmsg.SASLHandshakeResponse) {
	wanted := r.body.(*kmsg.SASLHandshakeRequest).Mechanism
	for i := range s.listener.Offers {
		offer := &s.listener.Offers[i]
		if s.reauthenticating() && offer != s.offer {
			continue // a connection keeps its mechanism
		}
		if resp.SupportedMechanisms = append(resp.SupportedMechanisms, offer.Name()); offer.Name() == wanted {
			s.offer, s.exchange = offer, offer.Start()
		}
	}
	switch {
	case s.exchange == nil:
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		s.refuse(fmt.Errorf("the client wants the mechanism %.32q, but can have only %v", wanted, resp.SupportedMechanisms), r.came)
	case r.version == 0:
		s.state = wantRawToken
	default:
		s.state = wantAuthenticate
	}
}

const (
	// gssTokenTag begins the first GSS-API token (RFC 2743, section 3.1). No API key begins with it.
	gssTokenTag = 0x60
	// maxFirstToken tells a length from the first bytes of TLS or HTTP. The login's limits are lower.
	maxFirstToken = 1 << 24
)

// startBareGSSAPI starts a login if the next frame is a GSSAPI token that no SaslHandshake has
// announced, as Sarama sends it and Kafka before 4.0 accepts it. It consumes nothing: the login
// goes on as after SaslHandshake v0, with the same limits.
func (s *session) startBareGSSAPI() bool {
	if !s.is(wantHandshake) {
		return false
	}
	for i := range s.listener.Offers {
		if offer := &s.listener.Offers[i]; offer.Name() == "GSSAPI" && s.gssTokenIsNext() {
			s.conn.identify() // later, it would replace the principal of the login
			s.offer, s.exchange, s.state = offer, offer.Start(), wantRawToken
			return true
		}
	}
	return false
}

// gssTokenIsNext leaves errors and impossible lengths to the reader of requests.
func (s *session) gssTokenIsNext() bool {
	head, err := s.conn.in.Peek(lengthSize)
	if err != nil {
		return false
	}
	if size := binary.BigEndian.Uint32(head); size < prefixSize+2 || size >= maxFirstToken {
		return false
	}
	head, err = s.conn.in.Peek(lengthSize + 1)
	return err == nil && head[lengthSize] == gssTokenTag
}

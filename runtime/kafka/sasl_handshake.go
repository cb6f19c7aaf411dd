package kafka

import (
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

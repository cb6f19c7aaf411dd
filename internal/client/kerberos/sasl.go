package kerberos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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

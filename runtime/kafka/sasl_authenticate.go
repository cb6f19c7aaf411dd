package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
)

const saslAuthenticateKey = 36

// SaslAuthenticate (36), versions 0 to 2: one message of the mechanism. From version 1
// on the last answer says when the client must log in again. After a failure the
// connection is closed.
func saslAuthenticate(r *request) {
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	switch s := r.conn.session; {
	case s == nil, s.state == authenticated:
		resp.ErrorCode, resp.ErrorMessage = kerr.IllegalSaslState.Code, new("SaslAuthenticate request received after successful authentication")
	case s.state == wantHandshake:
		why := errors.New("SaslAuthenticate request received before SaslHandshake")
		s.refuse(why, r.came)
		resp.ErrorCode, resp.ErrorMessage = kerr.IllegalSaslState.Code, explain(why)
	default:
		if reply, ok := s.step(r.body.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes, r.came); ok {
			resp.SASLAuthBytes, resp.SessionLifetimeMillis = reply, s.lifetimeMillis()
		} else {
			resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(s.failureText())
		}
	}
	r.answer(resp)
}

// failureText is Kafka's text for a failed login. It never depends on the reason.
func (s *session) failureText() string {
	if s.offer.Name() == sasl.Plain {
		return "Authentication failed: Invalid username or password"
	}
	during := "authentication"
	if s.reauthenticating() {
		during = "re-authentication"
	}
	return fmt.Sprintf("Authentication failed during %s due to invalid credentials with SASL mechanism %s", during, s.offer.Name())
}

// rawToken serves one message after SaslHandshake v0: a length and the bytes, in both
// directions. A failure has no answer. The reply goes through the queue as that of a
// SaslAuthenticate, to stay behind earlier ones.
func (c *conn) rawToken() error {
	r, token, err := c.readRawToken()
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.queue = append(c.queue, r)
	c.memory += r.charged
	c.mu.Unlock()
	c.guard(r, func() {
		s := c.session
		reply, ok := s.step(token, r.came)
		r.countRawToken(ok)
		if !ok || s.state == authenticated && s.offer.Name() == "GSSAPI" { // whose last message has no reply
			r.silence()
			return
		}
		frame := binary.BigEndian.AppendUint32(record.GetBuffer(lengthSize+len(reply)), uint32(len(reply)))
		c.answered(r, append(frame, reply...), nil)
	})
	return nil
}

func (c *conn) readRawToken() (*request, []byte, error) {
	var length [lengthSize]byte
	c.deadline(c.server.limits.Idle)
	if _, err := io.ReadFull(c.in, length[:]); err != nil {
		return nil, nil, err
	}
	a := c.server.apis[saslAuthenticateKey]
	size := int(min(binary.BigEndian.Uint32(length[:]), sizeMax))
	if err := c.session.admit(a, size); err != nil {
		return nil, nil, err
	}
	if size > a.maxBytes {
		return nil, nil, badFrame("a SASL token of %d bytes exceeds the limit of %d", size, a.maxBytes)
	}
	r := &request{conn: c, api: a, key: a.key, client: c.client}
	c.server.memory.attach(r)
	c.session.attach(r)
	body := frameReader{c.server.limits.transferOf(size), r, int64(size)}
	body.arm()
	token, err := readBody(&body, size, 0, false, body.charge)
	if err != nil {
		c.discharge(r)
		return nil, nil, err
	}
	r.came = time.Now()
	return r, token, nil
}

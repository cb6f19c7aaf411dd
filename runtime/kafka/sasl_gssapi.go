package kafka

import "encoding/binary"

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

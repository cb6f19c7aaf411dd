package certs

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"maps"
	"sync"
)

// anchors are the CAs and the revocation lists of one moment. They differ after a reload of either.
type anchors struct{ trust, revoked *content }

func (f *files) anchors() (a anchors) {
	if f.trust != nil {
		a.trust = f.trust.current.Load()
	}
	if f.revoked != nil {
		a.revoked = f.revoked.current.Load()
	}
	return a
}

// verifyAgain checks the certificates of an open connection against the current files. Their
// usage and host were checked at the handshake, and cannot change.
func (f *files) verifyAgain(sent []*x509.Certificate) error {
	chains, err := mutual{files: *f}.chains(sent, x509.ExtKeyUsageAny)
	if err != nil {
		return err
	}
	return f.checkRevocation(tls.ConnectionState{VerifiedChains: chains})
}

// client is an open connection that has shown a certificate.
type client struct {
	sent []*x509.Certificate
	end  func(why error)
}

// Track has end called when a reload withdraws the trust in the certificate of c, whose handshake
// is done. end must not block. Call forget when the connection is closed. After an error the
// connection must not be served: the files have changed during its handshake.
func (s *Server) Track(c *tls.Conn, end func(why error)) (forget func(), _ error) {
	open := &client{c.ConnectionState().PeerCertificates, end}
	if len(open.sent) == 0 {
		return func() {}, nil
	}
	forget = func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.clients, open)
	}
	s.mu.Lock()
	s.clients[open] = true
	s.mu.Unlock()
	if err := s.verifyAgain(open.sent); err != nil {
		forget()
		return nil, err
	}
	return forget, nil
}

// closeUntrusted ends the connections whose certificates a handshake would refuse now.
func (s *Server) closeUntrusted(log *slog.Logger) {
	s.mu.Lock()
	open := maps.Clone(s.clients)
	s.mu.Unlock()
	closed := 0
	for c := range open {
		if err := s.verifyAgain(c.sent); err != nil {
			c.end(err)
			closed++
		}
	}
	if closed > 0 {
		log.Warn("closed connections whose certificates are revoked, expired or no longer trusted", "connections", closed)
	}
}

// closeUntrusted does nothing: the transport has the connections, and asks Recheck.
func (c *Cluster) closeUntrusted(*slog.Logger) {}

// verdictsMax bounds the certificates of nodes that Recheck remembers.
const verdictsMax = 1024

// Recheck returns a function that says why the certificates of an open connection between nodes are
// not trusted. It verifies each once after a reload, so it may be called often.
func (f *files) Recheck() func(sent []*x509.Certificate) error {
	var (
		mu       sync.Mutex
		under    anchors
		verdicts = map[string]error{} // by the peer's own certificate
	)
	return func(sent []*x509.Certificate) error {
		if len(sent) == 0 { // it has logged in with the cluster's key
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if now := f.anchors(); now != under || len(verdicts) >= verdictsMax {
			under = now
			clear(verdicts)
		}
		verdict, known := verdicts[string(sent[0].Raw)]
		if !known {
			verdict = f.verifyAgain(sent)
			verdicts[string(sent[0].Raw)] = verdict
		}
		return verdict
	}
}

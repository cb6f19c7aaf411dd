// Package certs turns Kafka's ssl.* configs into the TLS of a listener, names the principal
// of a client's certificate, and reloads certificates when their files change.
package certs

import (
	"crypto/tls"
	"fmt"
	"sync"

	"github.com/sluicehq/sluice/runtime/internal/security"
)

// Server is the TLS of one listener. Add it to a Watcher to have its files reloaded.
type Server struct {
	files
	template *tls.Config // all but the certificates
	config   *tls.Config
	rules    rules
	warnings []string // for the log

	mu      sync.Mutex
	failed  map[Reason]int64
	clients map[*client]bool // see Track
}

// NewServer checks the ssl.* configs of a listener and loads its stores. Errors name the
// config and never quote a secret. protocol is SSL or SASL_SSL.
func NewServer(p security.Props, protocol security.Protocol) (*Server, error) {
	s := &Server{
		// A resumed session would outlive a reloaded certificate, and Kafka's connections are
		// long-lived. Small first records would only add overhead to whole responses.
		template: &tls.Config{SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true},
		failed:   map[Reason]int64{},
		clients:  map[*client]bool{},
	}
	for _, step := range []func(security.Props) error{checkJavaSettings, s.setVersions, s.setCipherSuites, s.setRules, s.loadKeystore} {
		if err := step(p); err != nil {
			return nil, err
		}
	}
	if err := s.setClientAuth(p, protocol); err != nil {
		return nil, err
	}
	if err := s.loadCRLs(p); err != nil {
		return nil, err
	}
	s.config = &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: s.configForClient}
	return s, nil
}

// Config returns a configuration under which each handshake uses the current stores.
func (s *Server) Config() *tls.Config { return s.config }

func (s *Server) configForClient(*tls.ClientHelloInfo) (*tls.Config, error) {
	c := s.template.Clone()
	c.Certificates = []tls.Certificate{*s.keys.current.Load().pair}
	if s.trust != nil {
		c.ClientCAs = s.trust.current.Load().pool
		c.VerifyConnection = also(c.VerifyConnection, s.checkRevocation)
	}
	return c, nil
}

// RequiresCertificate reports whether every client has to authenticate with a certificate.
func (s *Server) RequiresCertificate() bool {
	return s.template.ClientAuth == tls.RequireAndVerifyClientCert
}

// Principal returns who a client is by its verified certificate and
// ssl.principal.mapping.rules. Without a certificate it is Anonymous.
func (s *Server) Principal(state tls.ConnectionState) (security.Principal, error) {
	if len(state.VerifiedChains) == 0 {
		return security.Anonymous, nil
	}
	subject, err := distinguishedName(state.VerifiedChains[0][0].RawSubject)
	if err != nil {
		return "", err
	}
	name, err := s.rules.apply(subject)
	if err != nil {
		return "", fmt.Errorf("map the certificate's subject to a principal: %w", err)
	}
	return security.User(name), nil
}

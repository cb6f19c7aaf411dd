package gssapi

import (
	"context"
	"errors"
	"time"

	"github.com/sluicehq/sluice/internal/client/kerberos"
)

// lookupTimeout bounds the DNS lookup for a principal with _HOST.
const lookupTimeout = 10 * time.Second

// Server checks clients' tickets with the keys of a keytab, which it reads again at each
// login. It refuses replays and never contacts a KDC. It is safe for concurrent use.
type Server struct{ acceptor *kerberos.Acceptor }

// NewServer fails unless the keytab has a key of the principal.
func NewServer(login Login) (*Server, error) {
	if login.Keytab == "" {
		return nil, errors.New("a Kerberos service needs a keytab; a ticket cache has no key to check tickets with")
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	acceptor, err := kerberos.NewAcceptor(ctx, kerberos.Config{Principal: login.Principal, Keytab: login.Keytab})
	if err != nil {
		return nil, err
	}
	return &Server{acceptor}, nil
}

// Principal is the service's complete principal.
func (s *Server) Principal() string { return s.acceptor.Service().String() }

// DefaultRealm is that of krb5.conf, or else the service's.
func (s *Server) DefaultRealm() string { return s.acceptor.DefaultRealm() }

// ServerExchange is one login of a client.
type ServerExchange struct{ sasl *kerberos.ServerSASL }

// Start begins an exchange, which the client opens.
func (s *Server) Start() *ServerExchange { return &ServerExchange{s.acceptor.SASL()} }

// Step takes the client's next token. An error ends the exchange; its text is for the
// operator, not for the client.
func (e *ServerExchange) Step(response []byte) (challenge []byte, done bool, err error) {
	challenge, err = e.sasl.Step(response)
	return challenge, err == nil && e.sasl.Done(), err
}

// Client is the principal in the client's ticket, or empty if that could not be decrypted.
// It is authenticated only once Step has reported done.
func (e *ServerExchange) Client() string { return e.sasl.Client().String() }

// Expires is from when the authenticated client's ticket is refused.
func (e *ServerExchange) Expires() time.Time { return e.sasl.Expires() }

// CheckAuthorizationID fails if the authenticated client has asked to act as somebody else.
func (e *ServerExchange) CheckAuthorizationID() error { return e.sasl.CheckAuthorizationID() }

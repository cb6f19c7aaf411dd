package rpc

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/sluicehq/sluice/actors/internal/thriftsasl"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/security/gssapi"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// loginTimeout bounds a client's Kerberos login. Java's client asks its KDC within it.
	loginTimeout = 30 * time.Second
	// failureDelay slows a client that keeps failing.
	failureDelay = 100 * time.Millisecond
)

// agentLogin is nil unless kerberos is true.
func agentLogin(s topologies.Settings) *gssapi.Login {
	if !s.Bool("kerberos") {
		return nil
	}
	login := &gssapi.Login{Principal: s.String("agent-principal"), Keytab: s.String("agent-keytab")}
	if login.Principal == "" || login.Keytab == "" {
		s.Fail("kerberos", "needs agent-principal and agent-keytab")
	} else if _, err := kerberos.ParsePrincipal(login.Principal); err != nil {
		s.Fail("agent-principal", err.Error())
	}
	return login
}

// authenticator reads the keytab, and returns what a connection must pass before its first call.
func (t *thriftSource) authenticator() (func(net.Conn) error, error) {
	if t.kerberos == nil {
		return func(net.Conn) error { return nil }, nil
	}
	server, err := gssapi.NewServer(*t.kerberos)
	if err != nil {
		return nil, fmt.Errorf("agent-keytab: %w", err)
	}
	return func(conn net.Conn) error {
		if err := conn.SetDeadline(time.Now().Add(loginTimeout)); err != nil {
			return err
		}
		exchange := server.Start()
		if err := thriftsasl.Accept(conn, ownIdentityOnly{exchange}, failureDelay); err != nil {
			if !errors.Is(err, io.EOF) { // as from a probe of the port
				t.Counters.GenericProcessingFail.Add(1)
			}
			return fmt.Errorf("failed Kerberos login (client %.200q): %w", exchange.Client(), err)
		}
		t.Log.Info("client logged in", "peer", conn.RemoteAddr().String(), "principal", exchange.Client())
		return conn.SetDeadline(time.Time{})
	}, nil
}

// ownIdentityOnly refuses a client that asks to act as somebody else, as Flume does.
type ownIdentityOnly struct{ *gssapi.ServerExchange }

func (e ownIdentityOnly) Step(response []byte) (challenge []byte, done bool, err error) {
	if challenge, done, err = e.ServerExchange.Step(response); done {
		err = e.CheckAuthorizationID()
	}
	return challenge, done && err == nil, err
}

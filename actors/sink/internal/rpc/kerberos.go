package rpc

import (
	"context"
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

// thriftLogin returns the Kerberos login for a new connection, or nil unless kerberos is true.
func thriftLogin(s topologies.Settings) func(ctx context.Context, conn net.Conn, address string) error {
	if !s.Bool("kerberos") {
		return nil
	}
	service := s.String("server-principal")
	if service == "" {
		s.Fail("kerberos", "needs server-principal")
	} else if _, err := kerberos.ParsePrincipal(service); err != nil {
		s.Fail("server-principal", err.Error())
	}
	client, err := gssapi.ClientFor(gssapi.Login{Principal: s.String("client-principal"), Keytab: s.String("client-keytab")})
	if err != nil {
		s.Fail("client-principal", err.Error())
		return nil
	}
	return func(ctx context.Context, conn net.Conn, address string) error {
		host, _, _ := net.SplitHostPort(address)
		exchange, response, err := client.Start(ctx, service, host)
		if err != nil {
			return err
		}
		stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })
		err = thriftsasl.Open(conn, exchange, response)
		if !stop() {
			err = context.Cause(ctx)
		}
		if errors.Is(err, io.EOF) {
			err = errors.New("the server closed the connection; does it have kerberos = true?")
		}
		if err != nil {
			return fmt.Errorf("failed Kerberos login to %s: %w", service, err)
		}
		return nil
	}
}

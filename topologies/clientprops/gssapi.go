package clientprops

import (
	"context"
	"errors"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/security/gssapi"
	"github.com/sluicehq/sluice/internal/security/kdcwait"
)

// kerberosMechanism logs in to each broker as the service NAME/HOST.
type kerberosMechanism struct {
	tickets *gssapi.Client
	service string
}

func newKerberosMechanism(c *Client, entry jaas.Entry) (sasl.Mechanism, error) {
	if entry.Class() != "Krb5LoginModule" {
		return nil, errors.New("GSSAPI, the default of sasl.mechanism, needs the login module " + gssapi.LoginModule + "; for another module set sasl.mechanism")
	}
	login, service, err := gssapi.FromJAAS(entry.Options, c.values["sasl.kerberos.service.name"])
	if err != nil {
		return nil, err
	}
	if service == "" || strings.ContainsAny(service, "/@") {
		return nil, errors.New("GSSAPI needs sasl.kerberos.service.name: the part of the brokers' principals before the /, usually kafka")
	}
	tickets, err := gssapi.ClientFor(login)
	return kerberosMechanism{tickets, service + "/_HOST"}, err
}

func (kerberosMechanism) Name() string { return "GSSAPI" }

func (m kerberosMechanism) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	exchange, token, err := m.tickets.Start(ctx, m.service, host)
	if err != nil {
		return nil, nil, diagnoseTicket(err)
	}
	return &kerberosSession{exchange: exchange}, token, nil
}

// WaitingForKDC is for package kdcwait.
func (m kerberosMechanism) WaitingForKDC() error { return diagnoseTicket(m.tickets.Waiting()) }

// diagnoseTicket marks the failure to get a ticket as explained: it names its own next step. It
// does not wrap err, since franz-go would retry the error of a file as that of a connection.
func diagnoseTicket(err error) error {
	if err == nil {
		return nil
	}
	return &diagnosis{cause: err.Error(), guess: kerberos.Unreachable(err), err: kdcwait.ErrNoTicket}
}

type kerberosSession struct {
	exchange *gssapi.ClientExchange
	sentLast bool
}

// Challenge is done only after the broker has answered the last token: that answer says
// whether the login succeeded, and how long the session lasts.
func (s *kerberosSession) Challenge(challenge []byte) (done bool, response []byte, err error) {
	if s.sentLast {
		return true, nil, nil
	}
	if response, s.sentLast, err = s.exchange.Step(challenge); err != nil {
		return false, nil, &diagnosis{cause: "failed Kerberos login: " + err.Error(), step: "check the broker's keytab and clock", err: err}
	}
	return false, response, nil
}

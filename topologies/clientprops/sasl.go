package clientprops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/security/gssapi"
	"github.com/sluicehq/sluice/internal/security/kdcwait"
)

// mechanism is one value of sasl.mechanism.
type mechanism struct {
	module string // the login module's class, which picks among the entries of a JAAS file
	// build opens no connection, and its errors quote no secret.
	build func(c *Client, login jaas.Entry) (sasl.Mechanism, error)
}

var mechanisms = map[string]mechanism{
	"PLAIN":         {"PlainLoginModule", byPassword(plainMechanism)},
	"SCRAM-SHA-256": {"ScramLoginModule", byPassword(scram.Auth.AsSha256Mechanism)},
	"SCRAM-SHA-512": {"ScramLoginModule", byPassword(scram.Auth.AsSha512Mechanism)},
	"GSSAPI":        {"Krb5LoginModule", newKerberosMechanism},
	"OAUTHBEARER":   {"OAuthBearerLoginModule", newBearerMechanism},
}

// mechanismName applies Kafka's default to a value of sasl.mechanism.
func mechanismName(value string) string {
	return cmp.Or(strings.ToUpper(strings.TrimSpace(value)), "GSSAPI")
}

// authenticate sets up SASL.
func (c *Client) authenticate() []mistake {
	name := mechanismName(c.values["sasl.mechanism"])
	m, known := mechanisms[name]
	if !known {
		return invalid(c.firstGiven("sasl.mechanism"), fmt.Sprintf("SASL mechanism %q is not supported; set sasl.mechanism to one of %s",
			name, strings.Join(slices.Sorted(maps.Keys(mechanisms)), ", ")))
	}
	for _, setting := range oauthSettings {
		if name != "OAUTHBEARER" && c.values[setting] != "" {
			c.remark(setting, "is accepted but has no effect: sasl.mechanism is "+name)
		}
	}
	login, err := c.login(m)
	var built sasl.Mechanism
	if err == nil {
		built, err = m.build(c, login)
	}
	if err != nil {
		return invalid(c.firstGiven("sasl.jaas.config", jaas.FileProperty), err.Error())
	}
	c.Options = append(c.Options, kgo.SASL(built))
	return nil
}

// firstGiven is the setting at which to report a mistake about SASL.
func (c *Client) firstGiven(names ...string) string {
	for _, name := range names {
		if c.values[name] != "" {
			return name
		}
	}
	return "security.protocol"
}

// login is the entry of sasl.jaas.config, else that of the JAAS file.
func (c *Client) login(m mechanism) (jaas.Entry, error) {
	if text := c.values["sasl.jaas.config"]; text != "" {
		return jaas.Parse(text)
	}
	system := jaas.FromEnvironment(os.Getenv)
	if path := c.values[jaas.FileProperty]; path != "" {
		system[jaas.FileProperty] = path
	}
	return fileLogin(system, m)
}

// fileLogin is m's entry in the section KafkaClient of the file that system names.
func fileLogin(system jaas.Properties, m mechanism) (jaas.Entry, error) {
	file, err := jaas.Load(system)
	entries := file["KafkaClient"]
	switch {
	case err != nil:
		return jaas.Entry{}, err
	case file == nil:
		return jaas.Entry{}, errors.New("SASL needs sasl.jaas.config, or a JAAS file named by -D" + jaas.FileProperty + ", also in JAVA_OPTS or KAFKA_OPTS")
	case len(entries) == 0:
		return jaas.Entry{}, fmt.Errorf("%s has no entry in a section KafkaClient; add one, or set sasl.jaas.config", system[jaas.FileProperty])
	}
	return entries[max(0, slices.IndexFunc(entries, func(e jaas.Entry) bool { return e.Class() == m.module }))], nil
}

func byPassword(build func(scram.Auth) sasl.Mechanism) func(*Client, jaas.Entry) (sasl.Mechanism, error) {
	return func(_ *Client, login jaas.Entry) (sasl.Mechanism, error) {
		auth := scram.Auth{User: login.Options["username"], Pass: login.Options["password"], IsToken: login.Bool("tokenauth")}
		if auth.User == "" || auth.Pass == "" {
			return nil, errors.New(`the login module needs the options username="…" and password="…"`)
		}
		return build(auth), nil
	}
}

func plainMechanism(auth scram.Auth) sasl.Mechanism {
	return plain.Auth{User: auth.User, Pass: auth.Pass}.AsMechanism()
}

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

var _ kdcwait.Mechanism = kerberosMechanism{}

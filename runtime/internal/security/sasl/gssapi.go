package sasl

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/security/gssapi"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// kerberos is the mechanism GSSAPI.
type kerberos struct {
	server *gssapi.Server
	rules  nameRules
}

func newGSSAPI(s setup) (Mechanism, error) {
	if s.entry.Module == "" {
		return nil, fmt.Errorf(`want one JAAS entry with the service's keytab, found 0; set listener.name.%s.gssapi.sasl.jaas.config=%s required useKeyTab=true keyTab="FILE" principal="kafka/HOST@REALM";`,
			strings.ToLower(s.props.Listener), gssapi.LoginModule)
	}
	serviceName, _, _ := s.props.LookupMechanism(s.name, "sasl.kerberos.service.name")
	login, serviceName, err := gssapi.FromJAAS(s.entry.Options, strings.TrimSpace(serviceName))
	if err != nil {
		return nil, err
	}
	server, err := gssapi.NewServer(login)
	if err != nil {
		return nil, err
	}
	// As in Kafka the principal decides; the name is what clients are told to ask for.
	if serviceName != "" && !strings.HasPrefix(server.Principal(), serviceName+"/") && s.log != nil {
		s.log.Warn("the Kerberos principal does not start with sasl.kerberos.service.name; clients that use that name will fail",
			"listener", s.props.Listener, "principal", server.Principal(), "service", serviceName)
	}
	text, key, given := s.props.LookupMechanism(s.name, "sasl.kerberos.principal.to.local.rules")
	if !given {
		text = "DEFAULT"
	}
	rules, err := parseNameRules(text, server.DefaultRealm())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	return &kerberos{server, rules}, nil
}

func (*kerberos) Name() string { return "GSSAPI" }

func (k *kerberos) Start() Exchange { return &kerberosExchange{rules: k.rules, gss: k.server.Start()} }

type kerberosExchange struct {
	rules nameRules
	gss   *gssapi.ServerExchange
	user  string // once the client is authenticated and a rule has named it
}

func (e *kerberosExchange) Step(_ context.Context, message []byte) ([]byte, bool, error) {
	if e.user != "" {
		return nil, false, errors.New("the exchange is complete")
	}
	reply, done, err := e.gss.Step(message)
	if done {
		e.user, err = e.rules.apply(e.gss.Client())
	}
	return reply, done && err == nil, err
}

// Identity expires with the ticket, unlike in Kafka: a principal that the KDC has removed would stay connected for ever.
func (e *kerberosExchange) Identity() Identity {
	switch {
	case e.user != "":
		id := Identity{Principal: security.User(e.user), Expires: e.gss.Expires()}
		// As in Kafka the client goes on as itself: kafka-python, for one, sends the service's name.
		if err := e.gss.CheckAuthorizationID(); err != nil {
			id.Remark = err.Error()
		}
		return id
	case e.gss.Client() != "":
		return Identity{Principal: security.User(e.gss.Client())}
	}
	return Identity{}
}

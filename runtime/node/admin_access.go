package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
)

// CheckAdminAccess finds the mistakes in the admin API's security settings, and reports
// whether they make it safe on a public address. It creates nothing.
func CheckAdminAccess(c config.Node) (safeInPublic bool, err error) {
	guard, err := newGuard(c, offlineSASL())
	return err == nil && guard.SafeInPublic(), err
}

// hasUsers reports whether anything on the node tells one client from another.
func hasUsers(c config.Node) bool {
	listeners, _ := c.Kafka.Listeners() // Check reports the error
	return slices.ContainsFunc(listeners, func(l config.Listener) bool {
		return l.Protocol.SASL() || l.Protocol.TLS() && listenerProps(c.Kafka, l).AsksForCertificates()
	}) || slices.ContainsFunc(slices.Concat(c.HTTPAccess.Admins, c.HTTPAccess.Readers), func(p string) bool {
		return p != string(security.Anonymous)
	}) || c.HTTPAccess.TLS && httpTLSProps(c.Kafka).AsksForCertificates() ||
		c.InitialUsers != "" || strings.TrimSpace(c.Kafka.Configs["authorizer.class.name"]) != ""
}

func newGuard(c config.Node, users sasl.Node) (*httpauth.Guard, error) {
	named, err := newPrivileged(c)
	if err != nil {
		return nil, err
	}
	g := &httpauth.Guard{Required: hasUsers(c), Roles: named.roles, TrustOwner: c.HTTPAccess.TrustOwner, FailureDelay: failureDelay}
	if c.HTTPAccess.TLS {
		if g.TLS, err = certs.NewServer(httpTLSProps(c.Kafka), security.SSL); err != nil {
			return nil, fmt.Errorf("--http-tls: %w", err)
		}
	}
	if !g.Required || c.HTTP == "" && c.Registry == "" {
		return g, nil
	}
	listeners := httpSASLProps(c.Kafka)
	broker := runsBroker(c)
	if !broker && len(listeners) == 0 && (g.TLS == nil || !httpTLSProps(c.Kafka).AsksForCertificates()) {
		return nil, errors.New("nobody could log in to the admin API, since an agent without a broker stores no users: " +
			"set --http-tls with --tls-client-auth, or sasl.enabled.mechanisms to PLAIN or OAUTHBEARER in broker-configs")
	}
	g.Password = func(ctx context.Context, host, name, password string) error {
		err := users.Users.Check(sasl.WithHost(ctx, host), name, password)
		if broker && errors.Is(err, sasl.ErrNoMetadata) {
			return httpauth.ErrUsersUnknown
		}
		return err
	}
	var bearers []sasl.Mechanism
	for _, p := range listeners {
		l, err := users.Listener(p) // which also makes its PLAIN users known
		if err != nil {
			return nil, fmt.Errorf("listener %s: %w", p.Listener, err)
		}
		g.FailureDelay = max(g.FailureDelay, l.FailureDelay)
		for _, offer := range l.Offers {
			if offer.Name() == "OAUTHBEARER" {
				bearers = append(bearers, offer.Mechanism)
			}
		}
	}
	if len(bearers) > 0 {
		g.Token = func(ctx context.Context, token string) (security.Principal, error) {
			return checkToken(ctx, bearers, token)
		}
	}
	return g, nil
}

// failureDelay is Kafka's default for connection.failed.authentication.delay.ms, which can raise it.
const failureDelay = 100 * time.Millisecond

// httpTLSProps are the ssl.* configs of the first TLS listener, unless listener.name.http
// has a keystore of its own. Client certificates are optional unless it requires them:
// probes have none.
func httpTLSProps(k config.Kafka) security.Props {
	const own = "listener.name." + httpauth.Listener + "."
	p := security.Props{Configs: map[string]string{}, Listener: httpauth.Listener}
	maps.Copy(p.Configs, k.Configs)
	listeners, _ := k.Listeners() // Check reports the error
	first := slices.IndexFunc(listeners, func(l config.Listener) bool { return l.Protocol.TLS() })
	if first >= 0 && k.Configs[own+"ssl.keystore.location"]+k.Configs[own+"ssl.keystore.key"] == "" {
		prefix := "listener.name." + strings.ToLower(security.ListenerName(listeners[first].Name)) + "."
		for name, value := range k.Configs {
			key, its := strings.CutPrefix(name, prefix)
			if _, overridden := k.Configs[own+key]; its && !overridden {
				p.Configs[own+key] = value
			}
		}
	}
	if _, explicit := k.Configs[own+"ssl.client.auth"]; !explicit && p.AsksForCertificates() {
		p.Configs[own+"ssl.client.auth"] = "requested"
	}
	return p
}

// httpSASLProps are the settings of the SASL listeners, whose users the API shares. The API
// counts as one if there is no other, as on an agent, or if it has mechanisms of its own.
func httpSASLProps(k config.Kafka) (all []security.Props) {
	listeners, _ := k.Listeners() // Check reports the error
	for _, l := range listeners {
		if l.Protocol.SASL() {
			all = append(all, listenerProps(k, l))
		}
	}
	const key = "sasl.enabled.mechanisms"
	own := security.Props{Configs: k.Configs, Listener: httpauth.Listener}
	if list, name, _ := own.Lookup(key); strings.TrimSpace(list) != "" && (len(all) == 0 || name != key) {
		all = append(all, own)
	}
	return all
}

// checkToken logs in to each listener's OAUTHBEARER (RFC 7628) until one takes the token.
func checkToken(ctx context.Context, mechanisms []sasl.Mechanism, token string) (p security.Principal, err error) {
	for _, m := range mechanisms {
		exchange := m.Start()
		_, done, failed := exchange.Step(ctx, []byte("n,,\x01auth=Bearer "+token+"\x01\x01"))
		if p, err = exchange.Identity().Principal, cmp.Or(failed, sasl.Refusal(exchange)); err == nil && done {
			return p, nil
		}
	}
	return p, cmp.Or(err, errors.New("the token was refused"))
}

// secureAdminAPI sets up the admin API's rules.
func (sec *nodeSecurity) secureAdminAPI() (err error) {
	if sec.Access, err = newGuard(sec.config, sec.sasl); err != nil {
		return err
	}
	sec.Access.StoresUsers = sec.storesUsers
	if sec.Access.TLS != nil {
		sec.Certs.Add(httpauth.Listener, sec.Access.TLS)
	}
	return nil
}

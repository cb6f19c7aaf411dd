package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// checkRevocation refuses lists that nothing would read. Where Java's system properties ask for
// revocation checks, it requires lists for every certificate that the node verifies.
func (n *Node) checkRevocation(system map[string]string) error {
	c := n.Cluster
	if c.CRLFile != "" && c.CertFile == "" && c.KeystoreOf == "" {
		return errors.New("cluster-crl needs TLS between nodes: cluster-cert, cluster-cert-key and cluster-ca")
	}
	if !trust.RevocationAsked(system) {
		return nil
	}
	missing := func(what string) error {
		return fmt.Errorf("%w; set %s to a file of CRLs, or remove the option", trust.ErrNoFetching, what)
	}
	props := func(listener string) security.Props {
		return security.Props{Configs: n.Kafka.Configs, Listener: listener}
	}
	listeners, _ := n.Kafka.Listeners() // check reports the error
	if n.HTTPAccess.TLS {
		listeners = append(listeners, Listener{Name: "http", Protocol: security.SSL})
	}
	for _, l := range listeners {
		p := props(security.ListenerName(l.Name))
		if l.Protocol.TLS() && p.AsksForCertificates() && p.Get(trust.CRLSetting) == "" {
			return missing(trust.CRLSetting)
		}
		if url, name, _ := p.LookupMechanism("OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url"); strings.HasPrefix(strings.TrimSpace(url), "https:") {
			return fmt.Errorf("%w; remove the option, or have %s name a file", trust.ErrNoFetching, name)
		}
	}
	switch {
	case c.CRLFile != "":
	case c.CertFile != "":
		return missing("--cluster-crl")
	case c.KeystoreOf != "" && props(c.KeystoreOf).Get(trust.CRLSetting) == "":
		return missing(trust.CRLSetting)
	}
	return nil
}

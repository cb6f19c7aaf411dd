package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// These settings fill in Kafka's ssl.* configs, so they follow broker-configs in the table.

// tlsCert refuses a certificate that nothing would use: its owner believes in a TLS that is off.
func tlsCert(n *Node, path string) error {
	if path == "" {
		return nil
	}
	listeners, err := n.Kafka.Listeners()
	if err == nil && !n.HTTPAccess.TLS && !slices.ContainsFunc(listeners, func(l Listener) bool { return l.Protocol.TLS() }) {
		return errors.New("no listener uses TLS: set --kafka SSL://HOST:PORT or SASL_SSL://HOST:PORT, or --http-tls")
	}
	n.Kafka.set("ssl.keystore.location", path)
	return nil
}

func tlsKey(n *Node, path string) error {
	if path == "" {
		return nil
	}
	if n.Kafka.Configs["ssl.keystore.location"] == "" {
		return errors.New("needs the key's certificate in --tls-cert")
	}
	n.Kafka.set("ssl.key.location", path)
	return nil
}

// tlsClientAuth also holds for SASL_SSL listeners, which Kafka's ssl.client.auth does not.
func tlsClientAuth(n *Node, v string) error {
	if v == "" {
		return nil
	}
	if v != "none" && v != "requested" && v != "required" {
		return fmt.Errorf("%q is not none, requested or required", v)
	}
	if !n.hasConfig("ssl.keystore.location") && !n.hasConfig("ssl.keystore.key") {
		return errors.New("needs TLS: set --tls-cert and --tls-key")
	}
	n.Kafka.set("ssl.client.auth", v)
	listeners, _ := n.Kafka.Listeners() // check reports the error
	for _, l := range listeners {
		key := "listener.name." + strings.ToLower(security.ListenerName(l.Name)) + ".ssl.client.auth"
		if _, given := n.Kafka.Configs[key]; !given && l.Protocol.TLS() && l.Protocol.SASL() {
			n.Kafka.set(key, v)
		}
	}
	return nil
}

func tlsCA(n *Node, path string) error {
	if path == "" {
		return nil
	}
	if !n.hasConfig("ssl.client.auth") {
		return errors.New("verifies clients' certificates, so it needs --tls-client-auth required or requested")
	}
	n.Kafka.set("ssl.truststore.location", path)
	return nil
}

func tlsCRL(n *Node, path string) error {
	if path == "" {
		return nil
	}
	if !n.hasConfig("ssl.client.auth") {
		return errors.New("revokes clients' certificates, so it needs --tls-client-auth required or requested")
	}
	n.Kafka.set(trust.CRLSetting, path)
	return nil
}

// hasConfig reports whether key is set for the node or for one of its listeners.
func (n *Node) hasConfig(key string) bool {
	for name := range n.Kafka.Configs {
		if name == key || strings.HasSuffix(name, "."+key) {
			return true
		}
	}
	return false
}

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

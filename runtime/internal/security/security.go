// Package security holds the vocabulary that TLS, SASL, ACLs and the admin API share.
package security

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Principal is an identity in Kafka's form, TYPE:NAME, such as "User:alice".
type Principal string

// Anonymous is the principal of a connection that has not authenticated.
const Anonymous Principal = "User:ANONYMOUS"

// User returns the principal of the user called name.
func User(name string) Principal { return Principal("User:" + name) }

// Name returns the principal without its type.
func (p Principal) Name() string {
	_, name, _ := strings.Cut(string(p), ":")
	return name
}

// Protocol is a listener's security protocol.
type Protocol string

// Kafka's security protocols.
const (
	Plaintext     Protocol = "PLAINTEXT"
	SSL           Protocol = "SSL"
	SASLPlaintext Protocol = "SASL_PLAINTEXT"
	SASLSSL       Protocol = "SASL_SSL"
)

// TLS reports whether connections are encrypted.
func (p Protocol) TLS() bool { return p == SSL || p == SASLSSL }

// SASL reports whether clients log in with SASL.
func (p Protocol) SASL() bool { return p == SASLPlaintext || p == SASLSSL }

// Mechanisms are the SASL mechanisms that a listener can offer.
var Mechanisms = []string{"GSSAPI", "OAUTHBEARER", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}

// ParseMechanisms reads a list of mechanisms such as "PLAIN,SCRAM-SHA-512".
func ParseMechanisms(list string) (names []string, err error) {
	for name := range strings.SplitSeq(strings.ToUpper(list), ",") {
		name = strings.TrimSpace(name)
		if name == "" || slices.Contains(names, name) {
			continue
		}
		if !slices.Contains(Mechanisms, name) {
			return nil, fmt.Errorf("unknown SASL mechanism %q; there are %s", name, strings.Join(Mechanisms, ", "))
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return nil, errors.New("want at least one SASL mechanism, such as SCRAM-SHA-512")
	}
	return names, nil
}

// Props are the broker configs as one listener sees them: listener.name.NAME.KEY
// overrides KEY.
type Props struct {
	Configs  map[string]string // by Kafka's names
	Listener string            // "" sees no overrides
}

// ListenerName is what Kafka's configs call a listener, which may have no name of its own.
func ListenerName(name string) string { return cmp.Or(name, string(Plaintext)) }

// Lookup returns the value of key and the full name under which it was set, for errors.
// If it is not set, name is key.
func (p Props) Lookup(key string) (value, name string, ok bool) {
	return p.first(p.Prefixed(key), key)
}

// Get returns the value of key, or "".
func (p Props) Get(key string) string {
	value, _, _ := p.Lookup(key)
	return value
}

// LookupMechanism is Lookup for a key that a SASL mechanism can override, as in
// listener.name.external.plain.sasl.jaas.config.
func (p Props) LookupMechanism(mechanism, key string) (value, name string, ok bool) {
	return p.first(p.Prefixed(strings.ToLower(mechanism)+"."+key), p.Prefixed(key), key)
}

// AsksForCertificates reports whether ssl.client.auth is set to anything but none.
func (p Props) AsksForCertificates() bool {
	auth := strings.ToLower(strings.TrimSpace(p.Get("ssl.client.auth")))
	return auth != "" && auth != "none"
}

// Prefixed returns the name under which the listener overrides key.
func (p Props) Prefixed(key string) string {
	return "listener.name." + strings.ToLower(p.Listener) + "." + key
}

func (p Props) first(names ...string) (value, name string, ok bool) {
	for _, name = range names {
		if value, ok = p.Configs[name]; ok {
			break
		}
	}
	return value, name, ok
}

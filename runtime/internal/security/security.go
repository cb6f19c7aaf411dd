// Package security holds the vocabulary that TLS, SASL, ACLs and the admin API share.
package security

import (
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

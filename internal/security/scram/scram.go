// Package scram derives the verifiers of SCRAM (RFC 5802), and reads and writes the file of initial
// users. The exchange with a client is in runtime/internal/security/sasl.
package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
)

// Credential is a SCRAM verifier (RFC 5802). The password cannot be read from it.
type Credential struct {
	Salt       []byte `json:"salt"`
	StoredKey  []byte `json:"stored_key"`
	ServerKey  []byte `json:"server_key"`
	Iterations int32  `json:"iterations"`
}

// Kafka's bounds of a verifier's PBKDF2 iterations.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// MaxSaltBytes bounds the salt of a verifier.
const MaxSaltBytes = 1024

// SaltBytes is the length of the salts made here. It is that of sluice user, so that
// a salt does not tell an initial user from a later one.
const SaltBytes = 24

// Mechanism is one of the SCRAM mechanisms (RFC 5802).
type Mechanism struct {
	Name string
	Code int8 // in Kafka's credential APIs
	Size int  // bytes of a key
	hash func() hash.Hash
}

// SHA256 and SHA512 are Kafka's two mechanisms.
var (
	SHA256 = Mechanism{"SCRAM-SHA-256", 1, sha256.Size, sha256.New}
	SHA512 = Mechanism{"SCRAM-SHA-512", 2, sha512.Size, sha512.New}
)

// Mechanisms are the mechanisms that verifiers are stored for.
var Mechanisms = []Mechanism{SHA256, SHA512}

// Find returns the mechanism called name.
func Find(name string) (Mechanism, bool) {
	for _, s := range Mechanisms {
		if s.Name == name {
			return s, true
		}
	}
	return Mechanism{}, false
}

// Verifier derives what is stored from a password that is already salted.
func (s Mechanism) Verifier(saltedPassword, salt []byte, iterations int32) Credential {
	return Credential{
		Salt: salt, Iterations: iterations,
		StoredKey: s.Sum(s.MAC(saltedPassword, "Client Key")), ServerKey: s.MAC(saltedPassword, "Server Key"),
	}
}

// VerifierOf salts a password and derives its verifier. Like Kafka it skips SASLprep.
func (s Mechanism) VerifierOf(password string, salt []byte, iterations int32) (Credential, error) {
	salted, err := pbkdf2.Key(s.hash, password, salt, int(iterations), s.Size)
	if err != nil {
		return Credential{}, err
	}
	return s.Verifier(salted, salt, iterations), nil
}

// MAC is the HMAC of text with the mechanism's hash.
func (s Mechanism) MAC(key []byte, text string) []byte {
	m := hmac.New(s.hash, key)
	_, _ = m.Write([]byte(text))
	return m.Sum(nil)
}

// Sum is the mechanism's hash of b.
func (s Mechanism) Sum(b []byte) []byte {
	h := s.hash()
	_, _ = h.Write(b)
	return h.Sum(nil)
}

package sasl

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"hash"

	"github.com/sluicehq/sluice/actors/controller"
)

// Kafka's bounds of a verifier's PBKDF2 iterations.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// MaxSaltBytes bounds the salt of a verifier.
const MaxSaltBytes = 1024

// saltBytes is the length of the salts made here. It is that of sluice user, so that
// a salt does not tell an initial user from a later one.
const saltBytes = 24

// SCRAM is one of the SCRAM mechanisms (RFC 5802).
type SCRAM struct {
	Name string
	Code int8 // in Kafka's credential APIs
	Size int  // bytes of a key
	hash func() hash.Hash
}

// SCRAMs are the mechanisms that verifiers are stored for.
var SCRAMs = []SCRAM{
	{"SCRAM-SHA-256", 1, sha256.Size, sha256.New},
	{"SCRAM-SHA-512", 2, sha512.Size, sha512.New},
}

// FindSCRAM returns the mechanism called name.
func FindSCRAM(name string) (SCRAM, bool) {
	for _, s := range SCRAMs {
		if s.Name == name {
			return s, true
		}
	}
	return SCRAM{}, false
}

// Verifier derives what is stored from a password that is already salted.
func (s SCRAM) Verifier(saltedPassword, salt []byte, iterations int32) controller.Credential {
	return controller.Credential{
		Salt: salt, Iterations: iterations,
		StoredKey: s.sum(s.mac(saltedPassword, "Client Key")), ServerKey: s.mac(saltedPassword, "Server Key"),
	}
}

// verifierOf salts a password and derives its verifier. Like Kafka it skips SASLprep.
func (s SCRAM) verifierOf(password string, salt []byte, iterations int32) (controller.Credential, error) {
	salted, err := pbkdf2.Key(s.hash, password, salt, int(iterations), s.Size)
	if err != nil {
		return controller.Credential{}, err
	}
	return s.Verifier(salted, salt, iterations), nil
}

func (s SCRAM) mac(key []byte, text string) []byte { return mac(s.hash, key, text) }

func mac(h func() hash.Hash, key []byte, text string) []byte {
	m := hmac.New(h, key)
	_, _ = m.Write([]byte(text))
	return m.Sum(nil)
}

func (s SCRAM) sum(b []byte) []byte {
	h := s.hash()
	_, _ = h.Write(b)
	return h.Sum(nil)
}

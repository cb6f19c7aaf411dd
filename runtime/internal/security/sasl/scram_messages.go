package sasl

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"hash"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/controller"
)

// These errors quote nothing: a confused client may have sent its password.
var (
	errMalformedFirst = errors.New("malformed first SCRAM message")
	errMalformedFinal = errors.New("malformed final SCRAM message")
	errOtherIdentity  = errors.New("the authorization id differs from the user name")
)

// clientFirst is "n,[a=NAME],n=NAME,r=NONCE[,EXTENSION=VALUE...]".
type clientFirst struct {
	header, bare string // the message, split behind its second comma
	user, nonce  string
	token        bool // user is the id of a delegation token
}

func parseClientFirst(message string) (m clientFirst, err error) {
	fields := strings.Split(message, ",")
	if len(fields) < 4 || !validText(message) {
		return m, errMalformedFirst
	}
	user, named := saslName(fields[2], "n=")
	nonce, hasNonce := strings.CutPrefix(fields[3], "r=")
	if !named || !hasNonce || !printable(nonce) || !validExtensions(fields[4:]) {
		return m, errMalformedFirst
	}
	header := fields[0] + "," + fields[1] + ","
	m = clientFirst{header: header, bare: message[len(header):], user: user, nonce: nonce}
	if fields[0] != "n" && fields[0] != "y" {
		return m, errors.New("SCRAM channel binding is not supported")
	}
	if other, _ := saslName(fields[1], "a="); fields[1] != "" && other != user {
		return m, errOtherIdentity
	}
	for _, extension := range fields[4:] { // the others are ignored, as by Kafka
		if strings.EqualFold(extension, "tokenauth=true") {
			m.token = true
		}
	}
	return m, nil
}

// clientFinal is "c=BINDING,r=NONCE[,EXTENSION=VALUE...],p=PROOF".
type clientFinal struct {
	withoutProof   string
	binding, nonce string
	proof          []byte
}

func parseClientFinal(message string) (clientFinal, error) {
	fields := strings.Split(message, ",")
	last := len(fields) - 1
	if len(fields) < 3 || !validText(message) {
		return clientFinal{}, errMalformedFinal
	}
	binding, hasBinding := base64Field(fields[0], "c=")
	nonce, hasNonce := strings.CutPrefix(fields[1], "r=")
	proof, hasProof := base64Field(fields[last], "p=")
	if !hasBinding || !hasNonce || !hasProof || !printable(nonce) || !validExtensions(fields[2:last]) {
		return clientFinal{}, errMalformedFinal
	}
	return clientFinal{message[:len(message)-len(fields[last])-1], string(binding), nonce, proof}, nil
}

var (
	unescapeName = strings.NewReplacer("=2C", ",", "=3D", "=")
	escapeName   = strings.NewReplacer(",", "=2C", "=", "=3D")
)

// saslName reads a user name, in which "=" only starts one of two escapes.
func saslName(field, prefix string) (string, bool) {
	escaped, ok := strings.CutPrefix(field, prefix)
	name := unescapeName.Replace(escaped)
	if !ok || name == "" || escapeName.Replace(name) != escaped {
		return "", false
	}
	return name, true
}

func base64Field(field, prefix string) ([]byte, bool) {
	text, ok := strings.CutPrefix(field, prefix)
	b, err := base64.StdEncoding.DecodeString(text)
	return b, ok && err == nil
}

func validExtensions(fields []string) bool {
	for _, field := range fields {
		if name, value, _ := strings.Cut(field, "="); name == "" || value == "" {
			return false
		}
	}
	return true
}

func validText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

func printable(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r < '!' || r > '~' })
}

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

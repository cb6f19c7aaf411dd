package fleet

import (
	"cmp"
	"crypto/ed25519"
	"crypto/hmac"
	crand "crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// Token is the content of a token file.
type Token struct {
	ID, Secret string
	// Pin identifies the cluster's certificate, so a host needs no CA, DNS name or clock to trust it.
	Pin string
}

var tokenText = regexp.MustCompile(`^sluice1\.([a-z2-7]{8})\.([A-Z2-7]{26,64})\.([\w-]{43})$`)

// ParseToken reads what Text wrote.
func ParseToken(text string) (Token, error) {
	m := tokenText.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return Token{}, errors.New("it is not a join token; want the whole line that sluice fleet token create prints")
	}
	return Token{m[1], m[2], m[3]}, nil
}

// Text includes the secret.
func (t Token) Text() string { return "sluice1." + t.ID + "." + t.Secret + "." + t.Pin }

// Digest is the stored form of a random secret, and the pin of a certificate.
func Digest(data []byte) string {
	sum := sha256.Sum256(data)
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func matches(secret, digest string) bool {
	return subtle.ConstantTimeCompare([]byte(Digest([]byte(secret))), []byte(digest)) == 1
}

// certificate is what every node shows to hosts.
type certificate struct {
	DER []byte             `json:"der"`
	Key ed25519.PrivateKey `json:"key"`
}

const certificateName = "current"

func newCertificate() (*certificate, error) {
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "sluice fleet"}, NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)}
	der, err := x509.CreateCertificate(crand.Reader, template, template, public, key)
	return &certificate{der, key}, err
}

// firstProducer is the same when a restored cluster enrolls a host again, so its sinks keep their ids.
// Bit 61 keeps the numbers of hosts apart from those that the controller hands out.
func (c *certificate) firstProducer(digest, token string) int64 {
	mac := hmac.New(sha256.New, c.Key)
	mac.Write([]byte(digest + token))
	return int64(1<<61|binary.BigEndian.Uint64(mac.Sum(nil))>>3) &^ (ProducersPerHost - 1)
}

// storedToken is a token in the metadata. Its State is only ever "", expired or revoked.
type storedToken struct {
	admin.JoinToken
	Digest string `json:"digest"`
	Uses   int    `json:"uses,omitempty"` // counted only with MaxHosts
	removals
	RemovedCounts removedCounts `json:"removedCounts,omitzero"`
}

const (
	tokenValid   = "valid"
	tokenUsedUp  = "used up"
	tokenExpired = "expired"
	tokenRevoked = "revoked"
)

func (t *storedToken) state() string {
	switch {
	case t.State != "":
		return t.State
	case !t.Expires.IsZero() && period.JoinTokens.FiredOnceIf(time.Now().After(t.Expires), t.Expires):
		return tokenExpired
	case t.MaxHosts > 0 && t.Uses >= t.MaxHosts:
		return tokenUsedUp
	}
	return tokenValid
}

// since returns t as a cluster takes it that was rewound at that time. An older token is expired,
// because the cluster may have lost its revocation.
func (t *storedToken) since(rewound time.Time) *storedToken {
	if t == nil || t.State != "" || t.Created.After(rewound) {
		return t
	}
	expired := *t
	expired.State = tokenExpired
	return &expired
}

const anyValue = "*"

// grant returns the labels of a host that asks for these. Labels decide which secrets a host gets.
func (t *storedToken) grant(asked map[string]string) (map[string]string, error) {
	if state := t.state(); state != tokenValid {
		return nil, Refuse("join token %s is %s; create a new one with sluice fleet token create", t.ID, state)
	}
	if len(t.Labels) == 0 {
		return asked, nil
	}
	labels := maps.Clone(t.Labels)
	for key, value := range asked {
		if labels[key] != value && labels[key] != anyValue {
			return nil, Refuse("join token %s does not allow the label %s=%s, only %s", t.ID, key, value, topologies.FormatLabels(t.Labels))
		}
		labels[key] = value
	}
	maps.DeleteFunc(labels, func(_, value string) bool { return value == anyValue })
	return labels, nil
}

// principalText has no bound on the length: {1,256} of this class compiles to 9 MB in every process.
var principalText = regexp.MustCompile(`^User:[^*\pC]+$`)

const maxPrincipalBytes = len("User:") + 256

func checkTokenRequest(q admin.JoinTokenRequest) (ttl time.Duration, err error) {
	switch ttl, err = time.ParseDuration(cmp.Or(q.TTL, period.JoinTokens.Default.String())); {
	case err != nil || ttl < 0:
		return 0, fmt.Errorf("ttl %.40q: want a duration such as 24h, or 0 for no expiry", q.TTL)
	case q.MaxHosts < 0:
		return 0, errors.New("the number of hosts cannot be negative")
	case q.Principal != "" && (len(q.Principal) > maxPrincipalBytes || !principalText.MatchString(q.Principal)):
		return 0, fmt.Errorf("principal %.80q: want User:NAME", q.Principal)
	}
	example := maps.Clone(q.Labels)
	for key, value := range example {
		if value == anyValue {
			example[key] = "any"
		}
	}
	return ttl, topologies.CheckLabels(example)
}

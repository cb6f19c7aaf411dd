// Package delegation issues and keeps Kafka's delegation tokens (KIP-48, KIP-373).
//
// The cluster's metadata has each token's principals and times. Its password is the HMAC of
// its id under a secret key, which is in every node's settings and is never stored.
package delegation

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// maxPrincipalBytes bounds the owner, requester and renewers of a token together.
const maxPrincipalBytes = 2048

// Token is what is stored of a delegation token. Times are Unix milliseconds. Only ExpiryMs
// ever changes, and it never exceeds MaxMs.
type Token struct {
	ID        string               `json:"-"`
	Owner     security.Principal   `json:"owner"`
	Requester security.Principal   `json:"requester"`
	Renewers  []security.Principal `json:"renewers,omitempty"`
	IssuedMs  int64                `json:"issued"`
	ExpiryMs  int64                `json:"expiry"`
	MaxMs     int64                `json:"max"`
	// Digest is the SHA-256 of the HMAC. It finds the token of a request, and shows whether a
	// node has the key that issued it.
	Digest []byte `json:"digest"`
}

// Expired reports whether the token's time is over.
func (t Token) Expired(now time.Time) bool { return now.UnixMilli() >= t.ExpiryMs }

func (t Token) issuedBy(then time.Time) bool { return t.IssuedMs <= then.UnixMilli() }

// Names reports whether p is the token's owner, its requester or one of its renewers.
func (t Token) Names(p security.Principal) bool { return p == t.Requester || t.mayChange(p) }

func (t Token) mayChange(p security.Principal) bool {
	return p == t.Owner || slices.Contains(t.Renewers, p)
}

// Request asks for a new token.
type Request struct {
	Owner, Requester security.Principal
	Renewers         []security.Principal
	MaxLifetimeMs    int64 // 0 or less: the configured one
}

func (q Request) check() error {
	size := 0
	for _, p := range append([]security.Principal{q.Owner, q.Requester}, q.Renewers...) {
		// JSON would store invalid UTF-8 as another name.
		if p != security.User(p.Name()) || !utf8.ValidString(string(p)) {
			return refuse(kerr.InvalidPrincipalType, "%.100q is not User:NAME in UTF-8", p)
		}
		size += len(p)
	}
	if size > maxPrincipalBytes {
		return refuse(kerr.InvalidRequest, "the token's principals have %d bytes, and the limit is %d; name fewer renewers", size, maxPrincipalBytes)
	}
	return nil
}

func refuse(code *kerr.Error, format string, args ...any) error {
	return &controller.Refusal{Code: code, Why: fmt.Sprintf(format, args...)}
}

var (
	errExpired       = refuse(kerr.DelegationTokenExpired, "the token has expired")
	errOwnerMismatch = refuse(kerr.DelegationTokenOwnerMismatch, "only the token's owner and renewers may change it")
)

// issue returns a new token.
func (c Config) issue(q Request, now time.Time) Token {
	t := Token{ID: newID(), Owner: q.Owner, Requester: q.Requester, Renewers: q.Renewers, IssuedMs: now.UnixMilli()}
	t.MaxMs = t.IssuedMs + granted(q.MaxLifetimeMs, c.maxLifetime)
	t.Digest = digestOf(c.hmac(t.ID))
	return t.expiringIn(c.renewPeriod.Milliseconds(), now)
}

// renew returns t after a RenewDelegationToken request.
func (c Config) renew(t Token, by security.Principal, periodMs int64, now time.Time) (Token, error) {
	switch {
	case !c.issued(t):
		return t, errOtherKey
	case t.Expired(now):
		return t, errExpired
	case !t.mayChange(by):
		return t, errOwnerMismatch
	}
	return t.expiringIn(granted(periodMs, c.renewPeriod), now), nil
}

// expire returns t after an ExpireDelegationToken request. As in Kafka, that can also extend it.
func expire(t Token, by security.Principal, periodMs int64, now time.Time) (Token, error) {
	switch {
	case !t.mayChange(by):
		return t, errOwnerMismatch
	case periodMs >= 0 && t.Expired(now):
		return t, errExpired
	}
	return t.expiringIn(max(periodMs, 0), now), nil
}

func (t Token) expiringIn(periodMs int64, now time.Time) Token {
	t.ExpiryMs = now.UnixMilli() + min(periodMs, t.MaxMs-now.UnixMilli())
	return t
}

// granted is how many milliseconds a client gets. It asks for the limit with 0 or less.
func granted(requestedMs int64, limit time.Duration) int64 {
	if requestedMs <= 0 {
		return limit.Milliseconds()
	}
	return min(requestedMs, limit.Milliseconds())
}

// newID has the form of Kafka's ids, which never look like a flag.
func newID() string {
	for {
		var random [16]byte
		_, _ = rand.Read(random[:]) // it never fails
		if id := base64.RawURLEncoding.EncodeToString(random[:]); id[0] != '-' {
			return id
		}
	}
}

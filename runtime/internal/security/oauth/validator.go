// Package oauth validates OAuth bearer tokens: signed JWTs whose keys an identity provider
// publishes as a JWKS. Kafka listeners and the admin API use it.
package oauth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/sluicehq/sluice/runtime/internal/security"
)

const (
	maxTokenBytes   = 64 << 10
	maxSubjectBytes = 255
)

// algorithms has no "none", and no HMAC, whose key would be the published one.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Validator checks tokens. It is safe for concurrent use and needs no closing.
type Validator struct {
	keys                     *keySet
	audiences                []string // nil: any
	issuer                   string   // "": any
	skew                     time.Duration
	subjectClaim, scopeClaim string
}

// Token is what a valid token says.
type Token struct {
	Principal security.Principal
	Scopes    []string
	// Expires is exp. For a token that is valid only thanks to the clock skew, it is the end of that.
	Expires time.Time
}

// Validate checks a token's signature and claims. It may wait up to five seconds for the JWKS.
// An error is for the audit log and never holds the token. With one, Principal is set
// only if the signature was good.
func (v *Validator) Validate(ctx context.Context, token string) (Token, error) {
	var claims jwt.Claims
	var all map[string]any
	if err := v.verify(ctx, token, &claims, &all); err != nil {
		return Token{}, err
	}
	subject, _ := all[v.subjectClaim].(string)
	if strings.TrimSpace(subject) == "" || len(subject) > maxSubjectBytes || strings.ContainsFunc(subject, unicode.IsControl) {
		return Token{}, fmt.Errorf("the token's claim %q is not a name of 1 to %d bytes without control characters", v.subjectClaim, maxSubjectBytes)
	}
	t, now := Token{Principal: security.User(subject)}, time.Now()
	if err := v.check(claims, now); err != nil {
		return t, err
	}
	if t.Expires = claims.Expiry.Time(); !t.Expires.After(now) {
		t.Expires = t.Expires.Add(v.skew)
	}
	switch scopes := all[v.scopeClaim].(type) {
	case string:
		t.Scopes = strings.Fields(scopes)
	case []any:
		for _, scope := range scopes {
			if s, ok := scope.(string); ok {
				t.Scopes = append(t.Scopes, s)
			}
		}
	}
	return t, nil
}

// verify decodes the claims if a key of the JWKS signed them. Keys and URLs in the token's
// own header are never used.
func (v *Validator) verify(ctx context.Context, token string, claims ...any) error {
	if len(token) > maxTokenBytes {
		return fmt.Errorf("the token has %d bytes; the limit is %d", len(token), maxTokenBytes)
	}
	parsed, err := jwt.ParseSigned(token, algorithms)
	if other, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return fmt.Errorf("the token's algorithm %.16q is not allowed", other.Got)
	}
	if err != nil {
		return errors.New("the token is not a signed JWT")
	}
	header := parsed.Headers[0]
	keys, err := v.keys.find(ctx, header.KeyID)
	if err != nil {
		return err
	}
	signed := func(key jose.JSONWebKey) bool {
		return (key.Algorithm == "" || key.Algorithm == header.Algorithm) && parsed.Claims(key.Key) == nil
	}
	if !slices.ContainsFunc(keys, signed) {
		return errors.New("the token's signature is invalid")
	}
	if parsed.UnsafeClaimsWithoutVerification(claims...) != nil { // they were verified just above
		return errors.New("the token's claims are malformed")
	}
	return nil
}

func (v *Validator) check(claims jwt.Claims, now time.Time) error {
	if claims.Expiry == nil {
		return errors.New("the token has no expiry (exp)")
	}
	stamp := func(d *jwt.NumericDate) string { return d.Time().UTC().Format(time.RFC3339) }
	switch err := claims.ValidateWithLeeway(jwt.Expected{Issuer: v.issuer, AnyAudience: v.audiences, Time: now}, v.skew); {
	case errors.Is(err, jwt.ErrInvalidIssuer):
		return fmt.Errorf("the token's issuer is %.200q, not %q", claims.Issuer, v.issuer)
	case errors.Is(err, jwt.ErrInvalidAudience):
		return fmt.Errorf("the token's audience is %.200q, not %q", strings.Join(claims.Audience, ","), strings.Join(v.audiences, ","))
	case errors.Is(err, jwt.ErrExpired):
		return fmt.Errorf("the token expired at %s", stamp(claims.Expiry))
	case errors.Is(err, jwt.ErrNotValidYet):
		return fmt.Errorf("the token is not valid before %s", stamp(claims.NotBefore))
	case errors.Is(err, jwt.ErrIssuedInTheFuture):
		return fmt.Errorf("the token was issued in the future, at %s; synchronize the clocks (NTP)", stamp(claims.IssuedAt))
	default:
		return err
	}
}

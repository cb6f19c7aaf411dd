package clientprops

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/kafka/oauthprops"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// unknownLifetime is assumed for a token that does not say when it expires.
	unknownLifetime = time.Minute
	// refusedTokenPause bounds the tokens that a broker's refusals make a client ask for.
	refusedTokenPause = 10 * time.Second
)

type tokenFetcher func(context.Context) (token string, expires time.Time, err error)

// tokenCache gets a token when a login needs one. Brokers end a session with its token, so
// re-authentication comes here in time, and no goroutine has to.
type tokenCache struct {
	fetch                           tokenFetcher
	window                          float64 // the share of its lifetime after which a token is replaced
	timeout, minBackoff, maxBackoff time.Duration
	refused                         atomic.Bool // a broker has refused a token since the last fetch

	lock             task.Semaphore // held during a fetch; guards the rest
	token            string
	fetched, expires time.Time
	due              time.Time // of the next fetch
	failure          error     // of the last fetch
	backoff          time.Duration
}

// get fails only if no valid token remains, so a short outage of the provider goes unnoticed.
func (t *tokenCache) get(ctx context.Context) (string, error) {
	if t.lock.Acquire(ctx) != nil {
		return "", context.Cause(ctx)
	}
	defer t.lock.Release()
	if !time.Now().Before(t.due) || t.refused.Load() && time.Since(t.fetched) >= refusedTokenPause {
		t.refresh(ctx)
	}
	if t.failure != nil && !time.Now().Before(t.expires) {
		return "", t.failure
	}
	return t.token, nil
}

func (t *tokenCache) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	token, expires, err := t.fetch(ctx)
	t.refused.Store(false)
	if t.fetched, t.failure = time.Now(), err; err != nil {
		t.backoff = min(max(2*t.backoff, t.minBackoff), t.maxBackoff)
		t.due = t.fetched.Add(t.backoff)
		return
	}
	t.token, t.expires, t.backoff = token, expires, 0
	t.due = t.fetched.Add(time.Duration(float64(expires.Sub(t.fetched)) * t.window))
}

var (
	bearerToken = regexp.MustCompile(`^[-_~+/.a-zA-Z0-9]+=*$`) // RFC 6750
	// oauthError matches the codes of RFC 6749. The description is left out: it may repeat the request.
	oauthError = regexp.MustCompile(`^(invalid|unauthorized|unsupported|access)_[a-z_]{1,30}$`)
)

// expiryOf is the exp of a JWT, unverified.
func expiryOf(token string) (expires time.Time, ok bool) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 || !bearerToken.MatchString(token) {
		return expires, false
	}
	var claims struct{ Exp float64 }
	payload, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(parts[1], "="))
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Exp <= 0 || claims.Exp > 1<<40 {
		return expires, false
	}
	return time.Unix(int64(claims.Exp), 0), true
}

// fileToken takes only a JWT, so that a wrong path sends no other file to a broker.
func fileToken(file *oauthprops.Endpoint) tokenFetcher {
	return func(ctx context.Context) (string, time.Time, error) {
		text, err := file.Get(ctx)
		token := strings.TrimSpace(string(text))
		expires, ok := expiryOf(token)
		if err == nil && !ok {
			err = fmt.Errorf("%s does not hold a JWT with an expiry", file)
		} else if err == nil && time.Now().After(expires) {
			err = fmt.Errorf("the token in %s expired at %s; write a new one there", file, expires.UTC().Format(time.RFC3339))
		}
		return token, expires, err
	}
}

// grantedToken asks a token endpoint (RFC 6749, section 4.4).
func grantedToken(endpoint *oauthprops.Endpoint, authorization string, form url.Values) tokenFetcher {
	return func(ctx context.Context) (string, time.Time, error) {
		body, err := endpoint.Post(ctx, authorization, form)
		var answer struct {
			Token     string      `json:"access_token"`
			ExpiresIn json.Number `json:"expires_in"`
			Error     string      `json:"error"`
		}
		_ = json.Unmarshal(body, &answer) // what is missing is reported below
		if err != nil && oauthError.MatchString(answer.Error) {
			err = fmt.Errorf("%w (%s); check the client's ID, secret and scope", err, answer.Error)
		} else if err == nil && !bearerToken.MatchString(answer.Token) {
			err = fmt.Errorf("%s answered without a valid access_token; is it the token endpoint?", endpoint)
		}
		expires, ok := expiryOf(answer.Token)
		if !ok {
			expires = time.Now().Add(unknownLifetime)
			if seconds, _ := answer.ExpiresIn.Int64(); seconds > 0 && seconds < 1<<31 {
				expires = time.Now().Add(time.Duration(seconds) * time.Second)
			}
		}
		return answer.Token, expires, err
	}
}

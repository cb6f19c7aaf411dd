package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/internal/task"
)

// unknownLifetime is assumed for a token or for vended keys that do not say when they expire.
const unknownLifetime = time.Minute

// errorCode matches the codes of RFC 6749. The description is left out: it may repeat the request.
var errorCode = regexp.MustCompile(`^[a-z_]{1,40}$`)

// tokens gets OAuth2 tokens for a client's credentials, each when half of the last one's time is over.
type tokens struct {
	client   *client
	endpoint string
	form     url.Values
	refused  atomic.Bool // the catalog has refused a token since the last fetch

	lock         task.Semaphore // held during a fetch; guards the rest
	token        string
	due, expires time.Time
}

func newTokens(c Config, cl *client) *tokens {
	form := url.Values{"grant_type": {"client_credentials"}, "client_secret": {c.Credential}}
	if id, secret, ok := strings.Cut(c.Credential, ":"); ok {
		form.Set("client_id", id)
		form.Set("client_secret", secret)
	}
	if c.Scope != "" {
		form.Set("scope", c.Scope)
	}
	endpoint := cmp.Or(c.TokenEndpoint, strings.TrimRight(c.URL, "/")+"/v1/oauth/tokens")
	return &tokens{client: cl, endpoint: endpoint, form: form, lock: make(task.Semaphore, 1)}
}

// get fails only if no valid token remains, so a short outage of the server goes unnoticed.
func (t *tokens) get(ctx context.Context) (string, error) {
	if err := t.lock.Acquire(ctx); err != nil {
		return "", err
	}
	defer t.lock.Release()
	if t.refused.Swap(false) {
		t.due, t.expires = time.Time{}, time.Time{}
	}
	now := time.Now()
	if now.Before(t.due) {
		return t.token, nil
	}
	token, lifetime, err := t.fetch(ctx)
	if err == nil {
		t.token, t.expires = token, now.Add(lifetime)
	} else if !time.Now().Before(t.expires) {
		return "", fmt.Errorf("get a token for the catalog: %w", err)
	}
	t.due = now.Add(t.expires.Sub(now) / 2)
	return t.token, nil
}

func (t *tokens) fetch(ctx context.Context) (token string, lifetime time.Duration, err error) {
	r, err := newRequest(ctx, t.endpoint, t.client.headers, "application/x-www-form-urlencoded", []byte(t.form.Encode()))
	if err != nil {
		return "", 0, err
	}
	if r.URL.Host != t.client.host { // catalog.header.* may be secrets
		r.Header = http.Header{"Accept": r.Header["Accept"], "Content-Type": r.Header["Content-Type"]}
	}
	status, text, err := t.client.send(r, maxAnswerBytes)
	if err != nil {
		return "", 0, err
	}
	var answer struct {
		Token     string      `json:"access_token"`
		ExpiresIn json.Number `json:"expires_in"`
		Error     string      `json:"error"`
	}
	_ = json.Unmarshal(text, &answer) // what is missing is reported below
	switch {
	case errorCode.MatchString(answer.Error):
		return "", 0, fmt.Errorf("%s answered %s; check catalog.credential and catalog.scope", r.URL.Host, answer.Error)
	case status != http.StatusOK || answer.Token == "":
		return "", 0, fmt.Errorf("%s answered %d without a token; check catalog.credential and catalog.tokenEndpoint", r.URL.Host, status)
	}
	if seconds, _ := answer.ExpiresIn.Int64(); seconds > 0 && seconds < 1<<31 {
		return answer.Token, time.Duration(seconds) * time.Second, nil
	}
	return answer.Token, unknownLifetime, nil
}

// grant is what a catalog says about reaching a table's files. It does not change.
type grant struct {
	Config      map[string]string `json:"config"`
	Credentials []struct {
		Prefix string            `json:"prefix"`
		Config map[string]string `json:"config"`
	} `json:"storage-credentials"`
}

// at returns the properties for a location: the catalog's, then the table's, then those of the longest prefix.
func (g grant) at(location string, catalogs map[string]string) map[string]string {
	var best map[string]string
	longest := -1
	for _, c := range g.Credentials {
		if len(c.Prefix) > longest && (strings.HasPrefix(location, c.Prefix) || storage.Within(location, c.Prefix)) {
			best, longest = c.Config, len(c.Prefix)
		}
	}
	properties := copyOf(catalogs)
	maps.Copy(properties, g.Config)
	maps.Copy(properties, best)
	return properties
}

// due returns when half of the keys' time is over, or the zero time if there are none.
func (g grant) due(now time.Time) (due time.Time) {
	const minWait = 5 * time.Second // for a catalog whose clock is behind
	consider := func(config map[string]string) {
		if config["s3.access-key-id"] == "" {
			return
		}
		wait := unknownLifetime
		if ms, err := strconv.ParseInt(config["s3.session-token-expires-at-ms"], 10, 64); err == nil {
			wait = max(time.UnixMilli(ms).Sub(now)/2, minWait)
		}
		if due.IsZero() || now.Add(wait).Before(due) {
			due = now.Add(wait)
		}
	}
	consider(g.Config)
	for _, c := range g.Credentials {
		consider(c.Config)
	}
	return due
}

// access holds the newest grant of one table, which all versions of the table use.
type access struct {
	reload func(context.Context) // calls set if it succeeds

	mu    sync.Mutex
	grant grant
	due   time.Time // zero: never
}

func (a *access) set(g grant, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.grant, a.due = g, g.due(now)
}

// get first renews keys that are due, since the answer to a commit has none and a table may be idle for hours.
func (a *access) get(ctx context.Context, now time.Time) grant {
	a.mu.Lock()
	g, due := a.grant, a.due
	a.mu.Unlock()
	if due.IsZero() || now.Before(due) {
		return g
	}
	a.reload(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.due.Equal(due) { // the catalog is down, and the old keys may still work
		a.due = time.Now().Add(unknownLifetime)
	}
	return a.grant
}

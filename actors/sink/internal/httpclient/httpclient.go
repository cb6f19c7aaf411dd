// Package httpclient is what the sinks that speak HTTP share: the client, the headers that a
// configuration sets on requests, Retry-After, and hiding credentials in messages.
package httpclient

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/topologies"
)

// New returns a client that keeps one idle connection to each host: for ever if idleTimeout is 0.
func New(config *tls.Config, connectTimeout, idleTimeout time.Duration) *http.Client {
	return &http.Client{
		Transport: trust.Transport(&http.Transport{
			DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSClientConfig: config,
			TLSHandshakeTimeout: connectTimeout, MaxIdleConnsPerHost: 1, IdleConnTimeout: idleTimeout,
		}),
		// A redirect would carry events and credentials to a host that is not configured.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

var (
	validName  = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")
	validValue = regexp.MustCompile(`^[^\x00-\x08\x0a-\x1f\x7f]*$`)
	reserved   = []string{"Content-Type", "Content-Encoding", "Content-Length", "Transfer-Encoding", "Accept-Encoding", "Host"}
)

// ReadHeaders returns the headers of the properties headers.* and token. What is wrong with them
// is left in s.Err, without their values.
func ReadHeaders(s topologies.Settings) http.Header {
	header := http.Header{}
	set := func(property, name, value string) {
		_, hasOwnType := s.Kind().Property("contentTypeHeader")
		overridesType := hasOwnType && strings.EqualFold(name, "Content-Type")
		switch {
		case !validName.MatchString(name) || slices.Contains(reserved, http.CanonicalHeaderKey(name)) && !overridesType:
			s.Fail(property, "it is not a valid HTTP header name, or the sink sets that header itself")
		case !validValue.MatchString(value):
			s.Fail(property, "an HTTP header cannot contain control characters")
		}
		header.Set(name, value)
	}
	for _, name := range s.Keys("headers.") {
		set("headers."+name, name, strings.TrimSpace(s.String("headers."+name)))
	}
	if token := strings.TrimSpace(s.String("token")); token != "" {
		if header.Get("Authorization") != "" {
			s.Fail("token", "set either token or headers.Authorization")
		}
		set("token", "Authorization", "Bearer "+token)
	}
	return header
}

// RetryAfterMax bounds the wait that a server can ask for.
const RetryAfterMax = 10 * time.Minute

// RetryAfter returns the wait that a response asks for, in seconds or as a date; 0 if none.
// A date counts from the response's own Date, since the two clocks may differ.
func RetryAfter(response http.Header) time.Duration {
	text := response.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(seconds)*time.Second, RetryAfterMax)
	}
	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(response.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(max(at.Sub(now), 0), RetryAfterMax)
}

// hiddenMin keeps short values, which also occur by chance, from garbling a message.
const hiddenMin = 4

// Hide masks the configured headers and the endpoint's secrets in text, for a server that quotes a request.
// It also finds credentials without their scheme, and each cookie's value.
func Hide(text string, configured http.Header, endpoint *url.URL) string {
	secrets := urlSecrets(endpoint)
	for _, values := range configured {
		for _, value := range values {
			secrets = append(secrets, value)
			secrets = append(secrets, strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(" \t;,=\"", r) })...)
		}
	}
	// Longest first, in case one contains another.
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	for _, secret := range secrets {
		if len(secret) >= hiddenMin {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	return text
}

// Shown is an endpoint as messages name it. Its path may hold a token, as that of a webhook does.
func Shown(u *url.URL) string {
	switch u.Path {
	case "", "/", "/v1/logs": // OTLP's own
		return u.Scheme + "://" + u.Host + u.Path
	}
	return u.Scheme + "://" + u.Host + "/***"
}

// tokenMin is the length from which a part of a path is hidden also where it stands alone.
// Shorter ones, such as "events", are words of the server's message too.
const tokenMin = 8

// urlSecrets returns the path, the query and the credentials of u, both as sent and decoded.
func urlSecrets(u *url.URL) []string {
	secrets := []string{u.RawQuery, u.Path, u.EscapedPath()}
	for part := range strings.SplitSeq(u.Path, "/") {
		if len(part) >= tokenMin {
			secrets = append(secrets, part)
		}
	}
	for _, values := range u.Query() {
		for _, value := range values {
			secrets = append(secrets, value, url.QueryEscape(value))
		}
	}
	if u.User != nil {
		password, _ := u.User.Password()
		secrets = append(secrets, u.User.Username(), password, base64.StdEncoding.EncodeToString([]byte(u.User.Username()+":"+password)))
	}
	return secrets
}

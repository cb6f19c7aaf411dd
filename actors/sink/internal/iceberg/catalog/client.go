package catalog

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

const (
	// requestTimeout is how long a request may make no progress.
	requestTimeout = time.Minute
	// idleTimeout is below that of servers, so that a commit rarely meets a connection that is closing.
	idleTimeout    = 4 * time.Second
	maxAnswerBytes = 1 << 20 // of what holds no table metadata
	// statusTokenExpired is Iceberg's addition to HTTP.
	statusTokenExpired = 419
	delegationHeader   = "X-Iceberg-Access-Delegation"
)

// client makes authenticated requests to a REST catalog. It follows no redirect, and repeats a request
// only after its token was refused.
type client struct {
	http    *http.Client
	host    string
	headers http.Header
	tokens  *tokens    // nil without OAuth2
	signer  *s3.Signer // nil without SigV4
}

var awsHost = regexp.MustCompile(`\.([a-z]{2}(?:-[a-z]+)+-\d+)\.(?:vpce\.)?(?:amazonaws\.com|api\.aws)`)

func newClient(c Config, base *url.URL) (*client, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.CAFile != "" {
		pem, err := textfile.ReadRegular(c.CAFile, maxAnswerBytes)
		if err != nil {
			return nil, fmt.Errorf("read catalog.caFile: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("catalog.caFile: %s holds no PEM certificate", c.CAFile)
		}
	}
	cl := &client{host: base.Host, headers: http.Header{"Accept": {"application/json"}, "User-Agent": {"sluice"}}}
	cl.http = &http.Client{
		Transport: trust.Transport(&http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, IdleConnTimeout: idleTimeout, MaxResponseHeaderBytes: maxAnswerBytes,
		}),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	if !c.OwnCredentials {
		cl.headers.Set(delegationHeader, "vended-credentials")
	}
	if c.Token != "" {
		cl.headers.Set("Authorization", "Bearer "+c.Token)
	}
	for name, values := range c.Headers {
		cl.headers[http.CanonicalHeaderKey(name)] = values
	}
	if c.Credential != "" {
		cl.tokens = newTokens(c, cl)
	}
	if c.SigningName != "" {
		if m := awsHost.FindStringSubmatch(base.Host); m != nil {
			c.SigningRegion = cmp.Or(c.SigningRegion, m[1])
		}
		conf, err := hadoopconf.Load()
		if err == nil {
			cl.signer, err = s3.NewSigner(c.SigningName, c.SigningRegion, conf)
		}
		if err != nil {
			return nil, fmt.Errorf("catalog.signingName: %w", err)
		}
	}
	return cl, nil
}

func (c *client) close() {
	c.http.CloseIdleConnections()
	if c.signer != nil {
		c.signer.Close()
	}
}

// call gets a URL, or posts request if there is one. answer may be nil.
func (c *client) call(ctx context.Context, target string, request, answer any) (err error) {
	var body []byte
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return err
		}
	}
	text, err := c.attempt(ctx, target, body)
	if c.tokens != nil && hasStatus(err, http.StatusUnauthorized, statusTokenExpired) {
		c.tokens.refused.Store(true)
		text, err = c.attempt(ctx, target, body)
	}
	if err == nil && answer != nil && json.Unmarshal(text, answer) != nil { // not quoted, since it may hold keys
		return fmt.Errorf("%s does not answer as a REST catalog; %s", c.host, checkTheURL)
	}
	return err
}

func (c *client) attempt(ctx context.Context, target string, body []byte) ([]byte, error) {
	r, err := newRequest(ctx, target, c.headers, "application/json", body)
	if err == nil && c.tokens != nil {
		var token string
		token, err = c.tokens.get(ctx)
		r.Header.Set("Authorization", "Bearer "+token)
	}
	if err == nil && c.signer != nil {
		err = c.signer.Sign(r, body)
	}
	if err != nil {
		return nil, err
	}
	status, text, err := c.send(r, storage.MaxMetadataBytes)
	if err == nil && status/100 != 2 {
		err = newRefusal(r, status, text)
	}
	return text, err
}

func newRequest(ctx context.Context, target string, headers http.Header, contentType string, body []byte) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, target, bytes.NewReader(body))
	if err != nil {
		return nil, servertext.WithoutURL(err)
	}
	r.Header = headers.Clone()
	if body != nil {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", contentType)
		r.GetBody = nil // or net/http might send a commit again, and the second would conflict with the first
	}
	return r, nil
}

func (c *client) send(r *http.Request, limit int) (status int, text []byte, err error) {
	ctx, cancel := stall.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	response, err := c.http.Do(r.WithContext(ctx))
	if err == nil {
		defer func() { _ = response.Body.Close() }()
		text, err = bounded.ReadAll(response.Body, "the response", limit)
	}
	if err == nil {
		return response.StatusCode, text, nil
	}
	advice := "check that it is up, and its URL"
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted || errors.As(err, new(x509.UnknownAuthorityError)) {
		advice = "check its name, and put its CA certificate in catalog.caFile"
	}
	return 0, nil, fmt.Errorf("ask %s: %w; %s", r.URL.Host, cmp.Or(context.Cause(ctx), servertext.WithoutURL(err)), advice)
}

const checkTheURL = "check the URL in catalog, which ends before /v1"

// refusal is a catalog's answer other than success.
type refusal struct {
	host    string
	status  int
	message string // empty unless it came as JSON, and so from a catalog and not from a proxy
}

func newRefusal(r *http.Request, status int, text []byte) *refusal {
	type cause struct{ Type, Message string }
	var answer struct {
		Error   cause
		Message string // AWS's own form
	}
	_ = json.Unmarshal(text, &answer)
	message := strings.Trim(answer.Error.Type+": "+cmp.Or(answer.Error.Message, answer.Message), ": ")
	for name, values := range r.Header { // a server may quote the request
		const minSecretBytes = 8
		secret := strings.TrimPrefix(strings.Join(values, ""), "Bearer ")
		if name != "Accept" && name != "Content-Type" && name != delegationHeader && len(secret) >= minSecretBytes {
			message = strings.ReplaceAll(message, secret, "***")
		}
	}
	return &refusal{r.URL.Host, status, servertext.OneLine(message)}
}

func (r *refusal) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("%s answered %d %s", r.host, r.status, http.StatusText(r.status)))
	if r.message != "" {
		text += " (" + r.message + ")"
	}
	switch {
	case r.status == http.StatusUnauthorized, r.status == statusTokenExpired:
		return text + "; check catalog.token, catalog.credential or catalog.signingName"
	case r.status == http.StatusForbidden:
		return text + "; check the sink's credentials, and their privileges in the catalog"
	case r.status/100 == 3:
		return text + "; redirects are not followed, so set catalog to the final URL"
	case r.status/100 == 5:
		return text + "; check the catalog's health and its log"
	case r.message == "" && (r.status == http.StatusNotFound || r.status == http.StatusMethodNotAllowed):
		return text + "; " + checkTheURL
	}
	return text
}

func hasStatus(err error, statuses ...int) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && slices.Contains(statuses, r.status)
}

// isMissing reports whether the catalog itself says that a table or a namespace does not exist.
func isMissing(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.status == http.StatusNotFound && r.message != "" && !strings.HasPrefix(r.message, "NoSuchWarehouse")
}

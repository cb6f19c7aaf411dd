package elasticsearch

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/httpclient"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// hostPause is how long a host that has failed is tried only after the others.
	hostPause = 30 * time.Second
	// The largest responses that are read. Item errors may quote their documents.
	responseBytesMax = 64 << 20
	errorBytesMax    = 64 << 10

	checkHostNames = "check that hostNames has the HTTP port of an Elasticsearch or OpenSearch node"
)

// connection is how the cluster is reached.
type connection struct {
	hosts                          []hostURL
	authorization                  string // the header's value; a secret
	tls                            *tls.Config
	connectTimeout, requestTimeout time.Duration
}

// hostURL is that of a node, without a trailing slash.
type hostURL string

// String leaves out the path, in which a proxy may want a token.
func (h hostURL) String() string { return topologies.Value{Text: string(h)}.Shown() }

// client spreads requests over the hosts. It is safe for concurrent use.
type client struct {
	connection
	http *http.Client

	mu     sync.Mutex
	turn   int
	failed map[hostURL]time.Time // when each host last failed
}

func newClient(c connection) *client {
	return &client{connection: c, failed: map[hostURL]time.Time{}, http: httpclient.New(c.tls, c.connectTimeout, time.Minute)}
}

func (c *client) close() { c.http.CloseIdleConnections() }

// anyHost calls try with one host after the other until one succeeds, and returns the first
// error if none does. An answer that holds for the whole cluster ends it early.
func (c *client) anyHost(ctx context.Context, try func(host hostURL) error) (first error) {
	for _, host := range c.order() {
		err := try(host)
		var status *statusError
		if err == nil || ctx.Err() != nil || errors.As(err, &status) && status.final() {
			return err
		}
		c.mu.Lock()
		c.failed[host] = time.Now()
		c.mu.Unlock()
		first = cmp.Or(first, err)
	}
	if len(c.hosts) > 1 {
		return fmt.Errorf("all %d hosts failed: %w", len(c.hosts), first)
	}
	return first
}

// order is the hosts in round-robin order, those that failed lately last.
func (c *client) order() []hostURL {
	c.mu.Lock()
	defer c.mu.Unlock()
	var good, bad []hostURL
	for _, host := range slices.Concat(c.hosts[c.turn:], c.hosts[:c.turn]) {
		if time.Since(c.failed[host]) < hostPause {
			bad = append(bad, host)
		} else {
			good = append(good, host)
		}
	}
	c.turn = (c.turn + 1) % len(c.hosts)
	return append(good, bad...)
}

// ping returns nil if a host answers and does not refuse the credentials.
func (c *client) ping(ctx context.Context) error {
	return c.anyHost(ctx, func(host hostURL) error {
		_, err := c.identify(ctx, host)
		return err
	})
}

// identify returns the product and version of a host, or "" if it does not show them to this user.
func (c *client) identify(ctx context.Context, host hostURL) (string, error) {
	var root struct {
		Version struct{ Distribution, Number string }
	}
	err := c.call(ctx, host, get("/"), &root)
	switch {
	case hasStatus(err, http.StatusForbidden), hasStatus(err, http.StatusMethodNotAllowed):
		return "", nil
	case err != nil:
		return "", err
	case root.Version.Number == "":
		return "", fmt.Errorf("%s does not answer like Elasticsearch; %s", host, checkHostNames)
	case root.Version.Distribution == "opensearch":
		return "OpenSearch " + root.Version.Number, nil
	}
	return "Elasticsearch " + root.Version.Number, nil
}

type request struct {
	method, path, contentType string
	body                      []byte
}

func get(path string) request { return request{method: http.MethodGet, path: path} }

// call makes one request and decodes a 200 response into answer.
func (c *client) call(ctx context.Context, host hostURL, r request, answer any) error {
	ctx, cancel := stall.WithTimeout(ctx, c.requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, string(host)+r.path, bytes.NewReader(r.body))
	if err != nil {
		return err
	}
	req.Header["Idempotency-Key"] = nil // lets net/http resend when an idle connection was closed; not sent
	if r.contentType != "" {
		req.Header.Set("Content-Type", r.contentType)
	}
	if c.authorization != "" {
		req.Header.Set("Authorization", c.authorization)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return unreachable(host, err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return readStatusError(host, resp)
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, responseBytesMax))
	if err != nil {
		return unreachable(host, err)
	}
	if json.Unmarshal(text, answer) != nil {
		return fmt.Errorf("%s does not answer with the expected JSON; %s", host, checkHostNames)
	}
	return nil
}

// unreachable adds the host and the next step to a transport error.
func unreachable(host hostURL, err error) error {
	err = servertext.WithoutURL(err)
	next := "check hostNames, and that the server is running"
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.As(err, &certificate):
		next = "set truststore to the cluster's CA certificate, and use a host name that the server's certificate lists"
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, new(tls.RecordHeaderError)):
		next = "the server does not use TLS: write http://, or remove ssl"
	case errors.Is(err, io.EOF) && strings.HasPrefix(string(host), "http:"):
		next = "the server closed the connection: if it uses TLS, write https://"
	}
	return fmt.Errorf("cannot reach %s: %w; %s", host, err, next)
}

// statusError is a response other than 200.
type statusError struct {
	host    hostURL
	code    int
	problem problem
}

func readStatusError(host hostURL, resp *http.Response) error {
	var answer struct{ Error problem }
	text, _ := io.ReadAll(io.LimitReader(resp.Body, errorBytesMax))
	_ = json.Unmarshal(text, &answer) // a proxy answers in HTML; the status is enough then
	answer.Error.status = resp.StatusCode
	return &statusError{host, resp.StatusCode, answer.Error}
}

func (e *statusError) Error() string {
	cause := cmp.Or(e.problem.String(), http.StatusText(e.code))
	return fmt.Sprintf("%s answered HTTP %d: %s%s", e.host, e.code, cause,
		cmp.Or(e.problem.advice(), "; "+checkHostNames+" (Elasticsearch 7 or later)"))
}

// final reports whether another node would answer the same.
func (e *statusError) final() bool {
	return e.code == http.StatusUnauthorized || e.code == http.StatusForbidden || e.code == http.StatusRequestEntityTooLarge
}

func hasStatus(err error, code int) bool {
	status, ok := errors.AsType[*statusError](err)
	return ok && status.code == code
}

// Package webhdfs is a client of Hadoop's WebHDFS REST API (Hadoop 3 and later), with
// failover between NameNodes and around dead DataNodes.
package webhdfs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/text/servertext"
)

const (
	apiRoot        = "/webhdfs/v1"
	defaultTimeout = 30 * time.Second
	connectTimeout = 5 * time.Second
	maxReplyBytes  = 32 << 20 // of JSON; the largest is a page of a listing
)

// Client is safe for concurrent use. Paths are absolute slash paths.
type Client struct {
	// Transport sends every request. Replace it only before the first call.
	Transport http.RoundTripper

	scheme     string
	identity   url.Values
	timeout    time.Duration
	creation   creation
	conns      *http.Transport
	nameNodes  *nameNodes
	dataNodes  dataNodes
	delegation delegation
}

// New checks the configuration. It opens no connection.
func New(config Config) (*Client, error) {
	addresses, badAddress := config.nameNodes()
	creation, badCreation := config.creation()
	tlsConfig, badTLS := config.tls()
	security, badSecurity := hadoopsasl.New(config.Hadoop, config.Kerberos)
	if err := cmp.Or(badAddress, badCreation, badTLS, badSecurity); err != nil {
		return nil, err
	}
	c := &Client{
		scheme: "http", identity: url.Values{}, timeout: cmp.Or(config.Timeout, defaultTimeout),
		creation: creation, nameNodes: &nameNodes{addresses: addresses}, delegation: delegation{security: security},
	}
	if config.secure() {
		c.scheme = "https"
	}
	for name, value := range map[string]string{"user.name": config.User, "doas": config.ProxyUser} {
		if value != "" {
			c.identity.Set(name, value)
		}
	}
	c.conns = trust.Transport(&http.Transport{
		DialContext:         (&net.Dialer{Timeout: min(connectTimeout, c.timeout/4)}).DialContext,
		TLSClientConfig:     tlsConfig,
		MaxIdleConnsPerHost: 16,
		IdleConnTimeout:     5 * time.Second, // below the server's, which would close a connection under a request
		DisableCompression:  true,
	})
	c.Transport = c.conns
	return c, nil
}

// Close closes the idle connections, and ends the renewal of tickets.
func (c *Client) Close() {
	c.conns.CloseIdleConnections()
	c.delegation.security.Close()
}

// request is one operation of the API.
type request struct {
	method, op, path string
	params           url.Values
}

func (r request) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("webhdfs %s %s: %w", strings.ToLower(r.op), r.path, err)
}

// call runs an operation that a NameNode answers itself, and decodes the reply into
// result. It may run it more than once.
func (c *Client) call(ctx context.Context, r request, result any) error {
	return r.wrap(c.askNameNode(ctx, r, func(resp *http.Response) error {
		if resp.StatusCode != http.StatusOK {
			return &RemoteError{Status: resp.StatusCode}
		}
		body, err := io.ReadAll(io.LimitReader(resp.Body, maxReplyBytes))
		if err == nil && len(body) > 0 && json.Unmarshal(body, result) != nil {
			return &RemoteError{Status: resp.StatusCode}
		}
		return err
	}))
}

// askNameNode sends r to the active NameNode, and gives read a reply that is no error.
func (c *Client) askNameNode(ctx context.Context, r request, read func(*http.Response) error) error {
	return c.asUser(ctx, func(identity url.Values) error { return c.askAs(ctx, identity, r, read) })
}

func (c *Client) askAs(ctx context.Context, identity url.Values, r request, read func(*http.Response) error) error {
	query := url.Values{"op": {r.op}}
	maps.Copy(query, identity)
	maps.Copy(query, r.params)
	return c.nameNodes.try(ctx, c.timeout, func(ctx context.Context, address string) error {
		u := &url.URL{Scheme: c.scheme, Host: address, RawQuery: strings.ReplaceAll(query.Encode(), "+", "%20")}
		setPath(u, r.path)
		resp, err := c.send(ctx, r.method, u, nil)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		return read(resp)
	})
}

// setPath escapes all but unreserved characters: the servers give + and ; a meaning.
func setPath(u *url.URL, path string) {
	u.Path = apiRoot + path
	u.RawPath = strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(u.Path))
}

// send makes one HTTP request, and follows no redirect.
func (c *Client) send(ctx context.Context, method string, u *url.URL, body []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, servertext.WithoutURL(err)
	}
	req.Header.Set("Content-Type", "application/octet-stream") // HttpFS insists
	req.Header.Set("X-XSRF-HEADER", `""`)                      // for dfs.webhdfs.rest-csrf.enabled
	return c.roundTrip(req)
}

func (c *Client) roundTrip(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	resp, err := c.Transport.RoundTrip(req)
	switch {
	case err != nil && errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		return nil, fmt.Errorf("no reply in time: %w", context.DeadlineExceeded)
	case err != nil:
		return nil, servertext.WithoutURL(err)
	case resp.StatusCode >= http.StatusBadRequest:
		return nil, readError(resp)
	}
	return resp, nil
}

const (
	failoverWait  = 15 * time.Second // how long after an outage began calls wait for a new active NameNode
	failoverPause = 250 * time.Millisecond
	timeoutMemory = time.Second // how long calls fail at once after a timeout, so that a loop over files waits once
)

// nameNodes finds the active NameNode.
type nameNodes struct {
	addresses []string

	mu        sync.Mutex
	active    int       // index of the last that answered
	downSince time.Time // zero while one answers
	timeout   error     // of the last round, if it timed out
	timeoutAt time.Time
}

// try calls attempt with one address after the other until an active NameNode answers.
func (n *nameNodes) try(ctx context.Context, timeout time.Duration, attempt func(context.Context, string) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout+failoverPause)
	defer cancel()
	for {
		answered, err := n.round(ctx, timeout/time.Duration(len(n.addresses)), attempt)
		if answered || ctx.Err() != nil || !n.failed(err) {
			return err
		}
		if !backoff.Sleep(ctx, failoverPause) {
			return err
		}
	}
}

func (n *nameNodes) round(ctx context.Context, each time.Duration, attempt func(context.Context, string) error) (answered bool, failures error) {
	n.mu.Lock()
	first, recent := n.active, n.timeout
	if time.Since(n.timeoutAt) > timeoutMemory {
		recent = nil
	}
	n.mu.Unlock()
	if recent != nil {
		return true, recent
	}
	for i := range n.addresses {
		i = (first + i) % len(n.addresses)
		ctx, cancel := context.WithTimeout(ctx, each)
		err := attempt(ctx, n.addresses[i])
		cancel()
		if remote, ok := errors.AsType[*RemoteError](err); err == nil || ok && remote.Exception != "" && !remote.standby() {
			n.mu.Lock()
			n.active, n.downSince = i, time.Time{}
			n.mu.Unlock()
			return true, err
		}
		if err = fmt.Errorf("NameNode %s: %w", n.addresses[i], err); failures == nil {
			failures = err
		} else {
			failures = fmt.Errorf("%w; %w", failures, err)
		}
	}
	return false, failures
}

// failed notes a round in which none answered, and reports whether to wait for a failover.
func (n *nameNodes) failed(err error) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.downSince.IsZero() {
		n.downSince = time.Now()
	}
	if timedOut(err) {
		n.timeout, n.timeoutAt = err, time.Now()
		return false
	}
	return len(n.addresses) > 1 && time.Since(n.downSince) < failoverWait
}

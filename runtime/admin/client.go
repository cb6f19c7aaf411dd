// Package admin has the client of a node's HTTP API, and the JSON types that it takes and returns.
// docs/reference/http-api.md describes the routes and the fields.
package admin

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/socketpath"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/topologies"
)

// DefaultServer is where `sluice serve` listens unless told otherwise.
const DefaultServer = "http://127.0.0.1:8484"

// SocketName is the API's socket in a node's data directory.
const SocketName = "admin.sock"

// ErrUnreachable is what a client says when no node answers.
var ErrUnreachable = errors.New("no node answers")

// Client asks a node.
type Client struct {
	server string // as the user wrote it, without a password
	base   string
	http   *http.Client
	// socket: server is a path. hasScheme: it is a URL.
	socket, hasScheme bool
	// list is set for a client of several servers, whose own clients send its requests.
	list   *serverList
	pinned *member // see Pinned
	node   string  // see On
}

// First returns a client of the first server of a list alone, and its name. It is for requests
// about one node, which no other may answer. Without a list it returns c and "".
func (c *Client) First() (_ *Client, server string) {
	if c.list == nil {
		return c, ""
	}
	first := c.list.members[0]
	return c.via(first), first.server
}

// Pinned returns a client that stays with the server that c asked last, for what only that node knows.
func (c *Client) Pinned() *Client {
	if c.list == nil || c.pinned != nil {
		return c
	}
	pinned := *c
	pinned.pinned = c.list.current.Load()
	return &pinned
}

// via returns a client of m alone, with the node and the timeout of c.
func (c *Client) via(m *member) *Client { return m.On(c.node).withTimeout(c.http.Timeout) }

// NeedsCredentials is false for a client of a node's socket, whose file mode is its check.
func (c *Client) NeedsCredentials() bool {
	if c.list != nil {
		return slices.ContainsFunc(c.list.members, (*member).NeedsCredentials)
	}
	return !c.socket
}

// LogIn has c use the credentials. Call it before the first request.
func (c *Client) LogIn(with Credentials) {
	if c.list != nil {
		for _, m := range c.list.members { // each decides by its own address whether they may be sent
			m.LogIn(with)
		}
		return
	}
	if c.socket {
		return
	}
	base := trust.Transport(&http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: with.TLS})
	c.http.Transport = loginTransport{base: base, authorization: with.Authorization, upgrade: with.TLS != nil && !c.hasScheme, noScheme: !c.hasScheme}
	// The transport would send the credentials to wherever a redirect points.
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
}

// explainTLS says what to do about a request that failed over TLS or for want of it, or returns nil.
func (c *Client) explainTLS(err error) error {
	var unverified *tls.CertificateVerificationError
	var alert *net.OpError
	var advice string
	switch {
	case errors.Is(err, errCredentials):
		return servertext.WithoutURL(err)
	case errors.Is(err, errWithheld):
		return NewError(fmt.Sprintf("%s asks for a login, and %v: use --server https://HOST:PORT with a node that has --http-tls, "+
			"or on loopback allow clear text with --server http://127.0.0.1:PORT", c.server, errWithheld), ErrUnauthenticated)
	case errors.Is(err, http.ErrSchemeMismatch):
		advice = "the node has no TLS there: start it with --http-tls, or use --server http://HOST:PORT"
	case errors.As(err, &unverified):
		advice = "give the node's CA as ssl.truststore.location in --command-config FILE, and use a name from its certificate in --server"
	case errors.As(err, &alert) && alert.Op == "remote error":
		advice = "the node refused the handshake: check ssl.keystore.location in --command-config FILE"
	default:
		return nil
	}
	explained := NewError(fmt.Sprintf("cannot connect to %s (%v); %s", c.server, servertext.WithoutURL(err), advice), ErrUnreachable)
	if alert != nil { // a refused login is an answer
		return explained
	}
	return &outage{explained, fmt.Sprintf("%v; %s", servertext.WithoutURL(err), advice)}
}

// DeadLetterQueues lists the queues of one node, or of the cluster if node is "".
func (c *Client) DeadLetterQueues(ctx context.Context, node string) (DeadLetterQueues, error) {
	return get[DeadLetterQueues](ctx, c, dlqURL("", node, url.Values{}))
}

// DeadLetters returns a page of a node's queue. It ignores q.IDs.
func (c *Client) DeadLetters(ctx context.Context, node string, q DeadLetterQuery) (DeadLetterPage, error) {
	return get[DeadLetterPage](ctx, c, dlqURL("/letters", node, url.Values{
		"queue": {q.Queue}, "code": {q.Code}, "where": {q.Where}, "cursor": {q.Cursor},
		"limit": {strconv.Itoa(q.Limit)}, "maxBody": {strconv.Itoa(q.MaxBody)}, "unredacted": {strconv.FormatBool(q.Unredacted)},
	}))
}

// DeadLetter returns one letter, whole.
func (c *Client) DeadLetter(ctx context.Context, node, queue, id string) (DeadLetter, error) {
	return get[DeadLetter](ctx, c, dlqURL("/letter", node, url.Values{"queue": {queue}, "id": {id}}))
}

// UnredactedDeadLetter is DeadLetter, with the event even if that has not passed its source's masking.
func (c *Client) UnredactedDeadLetter(ctx context.Context, node, queue, id string) (DeadLetter, error) {
	return get[DeadLetter](ctx, c, dlqURL("/letter", node, url.Values{"queue": {queue}, "id": {id}, "unredacted": {"true"}}))
}

// EditDeadLetter changes a letter and returns it.
func (c *Client) EditDeadLetter(ctx context.Context, node string, edit DeadLetterEdit) (DeadLetter, error) {
	return post[DeadLetter](ctx, c, dlqURL("/edit", node, url.Values{}), edit)
}

// RedriveDeadLetters starts a redrive.
func (c *Client) RedriveDeadLetters(ctx context.Context, node string, request DeadLetterRedrive) (DeadLetterJob, error) {
	return post[DeadLetterJob](ctx, c, dlqURL("/redrive", node, url.Values{}), request)
}

// PurgeDeadLetters starts a purge.
func (c *Client) PurgeDeadLetters(ctx context.Context, node string, request DeadLetterPurge) (DeadLetterJob, error) {
	return post[DeadLetterJob](ctx, c, dlqURL("/purge", node, url.Values{}), request)
}

// DeadLetterJob returns the progress of a redrive or purge.
func (c *Client) DeadLetterJob(ctx context.Context, node, id string) (DeadLetterJob, error) {
	return get[DeadLetterJob](ctx, c, dlqURL("/job", node, url.Values{"id": {id}}))
}

// CancelDeadLetterJob stops a redrive or purge.
func (c *Client) CancelDeadLetterJob(ctx context.Context, node, id string) (DeadLetterJob, error) {
	return post[DeadLetterJob](ctx, c, dlqURL("/cancel", node, url.Values{}), DeadLetterCancel{id})
}

// NewClient asks the node at server: HOST:PORT, an http URL, the path of a node's socket
// or data directory, or either with unix: before it.
func NewClient(server string) (*Client, error) {
	c := &Client{server: topologies.Redact(server), base: strings.TrimSuffix(server, "/"), http: &http.Client{Timeout: time.Minute}}
	if isHostPort(server) {
		c.base = "http://" + c.base
		if strings.HasPrefix(server, ":") {
			c.base = "http://127.0.0.1" + server
		}
		return c, nil
	}
	if strings.HasPrefix(server, "http://") || strings.HasPrefix(server, "https://") {
		if u, err := url.Parse(server); err != nil || u.Host == "" {
			return nil, fmt.Errorf("--server %s: want http://HOST:PORT, or the path of a node's socket or data directory", c.server)
		}
		c.hasScheme = true
		return c, nil
	}
	path := pathOf(server)
	if path == "" || strings.Contains(path, "://") {
		return nil, fmt.Errorf("--server %s: want http://HOST:PORT, or the path of a node's socket or data directory", c.server)
	}
	c.base, c.socket = "http://localhost", true
	c.http.Transport = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		socket := storedir.Follow(path)
		if filepath.Base(path) == SocketName {
			socket = filepath.Join(storedir.Follow(filepath.Dir(path)), SocketName)
		}
		if info, err := os.Stat(socket); err == nil && info.IsDir() { // a starting node creates it
			socket = filepath.Join(socket, SocketName)
		}
		short, done, err := socketpath.Short(socket)
		if err != nil {
			return nil, err
		}
		defer done()
		return new(net.Dialer).DialContext(ctx, "unix", short)
	}}
	return c, nil
}

func pathOf(server string) string {
	return strings.TrimPrefix(strings.TrimPrefix(server, "unix:"), "//")
}

// isHostPort reports whether server is a TCP address. An existing file of that name wins.
func isHostPort(server string) bool {
	host, port, err := net.SplitHostPort(strings.TrimSuffix(server, "/"))
	if err != nil || host == "unix" || strings.Contains(host, "/") {
		return false
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return false
	}
	_, err = os.Stat(server)
	return err != nil
}

func get[T any](ctx context.Context, c *Client, path string) (T, error) {
	return ask[T](ctx, c, http.MethodGet, path, nil)
}

func post[T any](ctx context.Context, c *Client, path string, body any) (T, error) {
	return ask[T](ctx, c, http.MethodPost, path, body)
}

// command posts a change whose answer is empty.
func (c *Client) command(ctx context.Context, path string, body any) error {
	_, err := post[struct{}](ctx, c, path, body)
	return err
}

// withTimeout returns a copy of c with another limit for each request; 0 is none.
func (c *Client) withTimeout(limit time.Duration) *Client {
	copied, client := *c, *c.http
	copied.http, client.Timeout = &client, limit
	return &copied
}

func ask[T any](ctx context.Context, c *Client, method, path string, body any) (T, error) {
	if c.list != nil {
		return failOver(ctx, c, isRead(method, path), func(ctx context.Context, one *Client) (T, error) { return ask[T](ctx, one, method, path, body) })
	}
	var out T
	text, err := json.Marshal(body)
	if err != nil {
		return out, err
	}
	r, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(text))
	if err != nil {
		return out, fmt.Errorf("--server %s: %w", c.server, err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", release.UserAgent)
	res, err := c.http.Do(r)
	if err != nil {
		return out, c.noAnswer(ctx, err)
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if err != nil {
		return out, &outage{fmt.Errorf("%s: %w", c.server, err), err.Error()}
	}
	// Readiness is an answer with either code.
	if res.StatusCode == http.StatusOK || path == "/readyz?verbose" && res.StatusCode == http.StatusServiceUnavailable {
		if err := json.Unmarshal(answer, &out); err != nil {
			return out, &outage{fmt.Errorf("%s is not a sluice node (invalid response): %w", c.server, err), "it is not a sluice node"}
		}
		return out, nil
	}
	var p Problem
	if err := json.Unmarshal(answer, &p); err != nil || p.Error == "" && p.Faults == nil {
		foreign := fmt.Errorf("%s answered %s: it is not a sluice node; check --server", c.server, res.Status)
		if res.StatusCode == http.StatusUnauthorized || res.StatusCode == http.StatusForbidden { // a proxy has refused the login
			return out, foreign
		}
		return out, &outage{foreign, "something other than a node answered " + res.Status}
	}
	return out, p.err()
}

// noAnswer explains why a request got no response.
func (c *Client) noAnswer(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if explained := c.explainTLS(err); explained != nil {
		return explained
	}
	err = servertext.WithoutURL(err)
	return &outage{fmt.Errorf("%w at %s (%w); is `sluice serve` running there? Choose another node with --server; for `sluice agent`, give it the path that the agent prints after \"store:\"", ErrUnreachable, c.server, err), err.Error()}
}

// rawMax bounds an answer of [Client.Raw].
const rawMax = 256 << 20

// Raw returns the body of a GET route as it is. Only ctx limits the time that it takes.
func (c *Client) Raw(ctx context.Context, path string) ([]byte, error) {
	if c.list != nil {
		return failOver(ctx, c, true, func(ctx context.Context, one *Client) ([]byte, error) { return one.Raw(ctx, path) })
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := c.withTimeout(0).http.Do(r)
	if err != nil {
		return nil, c.noAnswer(ctx, err)
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(http.MaxBytesReader(nil, res.Body, rawMax))
	if err != nil {
		return nil, &outage{fmt.Errorf("read the answer of %s: %w", c.server, err), err.Error()}
	}
	if res.StatusCode == http.StatusOK {
		return body, nil
	}
	var p Problem
	if err := json.Unmarshal(body, &p); err != nil || p.Error == "" {
		return nil, fmt.Errorf("%s answered %s: %.200q", c.server, res.Status, body)
	}
	return nil, p.err()
}

// On returns a client whose requests the node or edge host of that name answers; "" is c.
func (c *Client) On(node string) *Client {
	if node == "" {
		return c
	}
	directed, client := *c, *c.http
	client.Transport = directing{node, cmp.Or(client.Transport, http.DefaultTransport)}
	directed.http, directed.node = &client, cmp.Or(c.node, node)
	return &directed
}

type directing struct {
	node string
	next http.RoundTripper
}

func (d directing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	query := r.URL.Query()
	query.Set("node", d.node)
	r.URL.RawQuery = query.Encode()
	return d.next.RoundTrip(r)
}

// Backup returns the stream of a backup, which the caller closes. The client must have been
// made with the path of the node's socket or data directory.
func (c *Client) Backup(ctx context.Context) (io.ReadCloser, error) {
	c, _ = c.First() // a backup is of one node
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+"/api/v1/backup", nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set(release.BackupHolesHeader, "true")
	res, err := c.withTimeout(0).http.Do(r)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, fmt.Errorf("%w at %s (%w)", ErrUnreachable, c.server, servertext.WithoutURL(err))
	case res.StatusCode == http.StatusOK:
		return res.Body, nil
	}
	defer func() { _ = res.Body.Close() }()
	var p Problem
	if err := json.NewDecoder(io.LimitReader(res.Body, rawMax)).Decode(&p); err != nil || p.Error == "" {
		return nil, fmt.Errorf("%s answers %s", c.server, res.Status)
	}
	return nil, p.err()
}

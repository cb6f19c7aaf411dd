package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/socketpath"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/topologies"
)

// DefaultServer is where `sluice serve` listens unless told otherwise.
const DefaultServer = "http://127.0.0.1:8484"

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

// Status is the node at this moment.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return get[Status](ctx, c, "/api/v1/status")
}

// Topologies are the definitions that run.
func (c *Client) Topologies(ctx context.Context) ([]Deployed, error) {
	return get[[]Deployed](ctx, c, "/api/v1/topologies")
}

// Ready is the node's readiness with its reasons.
func (c *Client) Ready(ctx context.Context) (Readiness, error) {
	return get[Readiness](ctx, c, "/readyz?verbose")
}

// Plan says what Deploy would do.
func (c *Client) Plan(ctx context.Context, d Definition) (Outcome, error) {
	return post[Outcome](ctx, c, "/api/v1/plan", d)
}

// Deploy runs d on the node: all of it or nothing.
func (c *Client) Deploy(ctx context.Context, d Definition) (Outcome, error) {
	return post[Outcome](ctx, c, "/api/v1/deploy", d)
}

// Undeploy stops and forgets the definition called name.
func (c *Client) Undeploy(ctx context.Context, name string) error {
	return c.command(ctx, "/api/v1/undeploy", named{name})
}

// Reload makes the node read the files of the definition called name again.
func (c *Client) Reload(ctx context.Context, name string) (Outcome, error) {
	return post[Outcome](ctx, c, "/api/v1/reload", named{name})
}

// ScaleSink has so many instances of a sink run; 0 is what its definition says.
func (c *Client) ScaleSink(ctx context.Context, s Sinks) error {
	return c.command(ctx, "/api/v1/scale/sink", s)
}

// Rollback deploys an earlier version anew, and says as which one.
func (c *Client) Rollback(ctx context.Context, b Back) (Version, error) {
	return post[Version](ctx, c, "/api/v1/topology/rollback", b)
}

// History are the last versions of a definition, the oldest first.
func (c *Client) History(ctx context.Context, name string) ([]Version, error) {
	return get[[]Version](ctx, c, "/api/v1/topology/history?name="+url.QueryEscape(name))
}

// ActorTree is the node's supervision tree.
func (c *Client) ActorTree(ctx context.Context) (ActorNode, error) {
	return get[ActorNode](ctx, c, "/api/v1/actors")
}

// InspectActor is the part of the tree at path.
func (c *Client) InspectActor(ctx context.Context, path string) (ActorNode, error) {
	return get[ActorNode](ctx, c, "/api/v1/actor?path="+url.QueryEscape(path))
}

// RestartActor makes the actor at path start anew.
func (c *Client) RestartActor(ctx context.Context, path string) error {
	return c.command(ctx, "/api/v1/actor/restart", named{path})
}

// KillActor makes the actor at path fail.
func (c *Client) KillActor(ctx context.Context, path string) error {
	return c.command(ctx, "/api/v1/actor/kill", named{path})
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
	r.Header.Set("User-Agent", userAgent)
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

// err is the error that the node answered with, as far as it has a name.
func (p Problem) err() error {
	for _, known := range problems {
		if p.Kind != known.kind {
			continue
		}
		if known.err == ErrBadConfig && p.Faults != nil {
			return &ConfigError{Faults: p.Faults, Why: p.Error}
		}
		return &remoteError{p.Error, known.err}
	}
	return errors.New(p.Error)
}

// remoteError has the node's words and is one of the errors above.
type remoteError struct {
	text string
	is   error
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.is }

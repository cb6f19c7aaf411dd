package peerhttp

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

const (
	callerHeader = "Sluice-Caller"
	ownUseHeader = "Sluice-Own-Use"
	// ResponseMax bounds a response that is read into memory.
	ResponseMax = 64 << 20
)

// Request is an admin API request for another node.
type Request struct {
	Caller httpauth.Caller
	Method string // "" is GET
	Path   string // with its query
	Body   []byte // JSON

	ownUse bool // see ForOwnUse
}

// ForOwnUse reports whether the node that sent r decodes the answer itself, rather than
// passing it on to a client.
func ForOwnUse(r *http.Request) bool { return r.Header.Get(ownUseHeader) != "" }

// AsNode is the caller of a node's own reads. No login yields its principal.
var AsNode = httpauth.Caller{Principal: "Node:sluice", Role: httpauth.Reader}

// StatusError is an answer other than 200.
type StatusError struct {
	Status int
	Text   string
}

func (e *StatusError) Error() string { return e.Text }

// Do sends q to a node, which may be this one, and returns its response whatever the status.
// It fails at once for a node that is down.
func (n *Network) Do(ctx context.Context, to Member, q Request) (*http.Response, error) {
	if !to.Up {
		return nil, fmt.Errorf("node %s is %w: it is down, or cut off from this node", to.Name, ErrUnreachable)
	}
	r, err := http.NewRequestWithContext(context.WithValue(ctx, memberKey{}, to), q.Method, "http://localhost"+q.Path, bytes.NewReader(q.Body))
	if err != nil {
		return nil, err
	}
	q.Caller.Via = n.self().Name
	caller, err := json.Marshal(q.Caller)
	if err != nil {
		return nil, err
	}
	r.Header.Set(callerHeader, base64.StdEncoding.EncodeToString(caller))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", release.UserAgent)
	if q.ownUse {
		r.Header.Set(ownUseHeader, "1")
	}
	response, err := n.client.RoundTrip(r)
	if err != nil {
		return nil, explain(to, err)
	}
	return response, nil
}

func explain(to Member, err error) error {
	var timeout net.Error
	switch {
	case errors.Is(err, context.Canceled):
		return err
	case errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Errorf("node %s is %w: it did not answer in time", to.Name, ErrUnreachable)
	}
	return fmt.Errorf("node %s is %w: the connection ended; it hangs, or is starting or stopping", to.Name, ErrUnreachable)
}

func decodeCaller(header string) (c httpauth.Caller, err error) {
	text, err := base64.StdEncoding.DecodeString(header)
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	if err != nil {
		return c, fmt.Errorf("header %s: %w", callerHeader, err)
	}
	return c, nil
}

// Read is Do for a response of at most ResponseMax bytes. A status other than 200 is a *StatusError.
func (n *Network) Read(ctx context.Context, to Member, q Request) ([]byte, error) {
	q.ownUse = true
	response, err := n.Do(ctx, to, q)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	var body bytes.Buffer
	body.Grow(int(min(max(response.ContentLength, 0), ResponseMax)) + bytes.MinRead)
	if _, err := body.ReadFrom(io.LimitReader(response.Body, ResponseMax+1)); err != nil {
		return nil, explain(to, err)
	}
	if body.Len() > ResponseMax {
		return nil, fmt.Errorf("the answer of %s is larger than %d MiB", to.Name, ResponseMax>>20)
	}
	if response.StatusCode != http.StatusOK {
		problem := struct{ Error string }{response.Status}
		_ = json.Unmarshal(body.Bytes(), &problem) // otherwise the status has to do
		return nil, &StatusError{response.StatusCode, problem.Error}
	}
	return body.Bytes(), nil
}

// Ask is Read that decodes the JSON of the response.
func Ask[T any](ctx context.Context, n *Network, to Member, q Request) (value T, err error) {
	body, err := n.Read(ctx, to, q)
	if err == nil {
		err = json.Unmarshal(body, &value)
	}
	return value, err
}

// Reply is one node's answer to AskAll.
type Reply[T any] struct {
	Node  Member
	Value T
	Err   error
}

// AskAll sends q to all nodes at once, this one included, and decodes their JSON. It returns
// within limit, with the replies in the order of Members.
func AskAll[T any](ctx context.Context, n *Network, limit time.Duration, q Request) []Reply[T] {
	return AskEach[T](ctx, n, n.Members(), limit, q)
}

// AskEach is AskAll for some of the nodes.
func AskEach[T any](ctx context.Context, n *Network, members []Member, limit time.Duration, q Request) []Reply[T] {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return task.Map(members, func(m Member) Reply[T] {
		value, err := Ask[T](ctx, n, m, q)
		return Reply[T]{m, value, err}
	})
}

package schema

import (
	"context"
	"errors"
	"fmt"
	"net/http"
)

// RelayTag is the tagged field of Kafka's DescribeCluster that carries a path, and back a Relayed as JSON.
const RelayTag = 0x5352

// Relayed is the built-in registry's answer to a GET that came over a Kafka or fleet connection,
// which needs no second address or login. The zero value says that there is no such registry.
type Relayed struct {
	Body    []byte `json:"body,omitempty"`
	Refusal *Error `json:"refusal,omitempty"`
	// Incomplete says that a link may still bring what was not found.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Forbidden reports whether the ACLs have refused the request.
func (r Relayed) Forbidden() bool {
	return r.Refusal != nil && r.Refusal.Status() == http.StatusForbidden
}

// Result is what Client.Send returns for r, or for the failure to get it.
func (r Relayed) Result(failure error) ([]byte, error) {
	switch {
	case failure != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, failure)
	case r.Refusal != nil:
		return nil, r.Refusal
	case r.Body == nil:
		return nil, ErrNoRegistry
	}
	return r.Body, nil
}

// ReadOnly returns a Client that can only get.
func ReadOnly(get func(ctx context.Context, path string) ([]byte, error)) *Client {
	return &Client{Send: func(ctx context.Context, method, path string, _ []byte) ([]byte, error) {
		if method != http.MethodGet {
			return nil, errors.New("the schema registry can only be read from here: name it with --schema-registry URL")
		}
		return get(ctx, path)
	}}
}

package admin

import (
	"errors"
	"net/http"

	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/topologies"
)

// Errors that a node answers with; the client gives them back as they are.
var (
	ErrNotFound = deploy.ErrNotFound
	ErrNoChaos  = errors.New("the node was started without --allow-chaos; restart it with that flag")
	// ErrBadConfig is a definition that cannot run; nothing was changed.
	ErrBadConfig = deploy.ErrBadConfig
	ErrDraining  = deploy.ErrDraining
	// ErrStarting is a node that waits for others of its cluster, or for its disk.
	ErrStarting = errors.New("the node is still starting")
)

// Errors of a request that is not served because of who sent it.
var (
	ErrUnauthenticated = errors.New("not logged in")
	ErrForbidden       = errors.New("forbidden")
)

// ErrNodeUnreachable is a request for another node that did not answer.
var ErrNodeUnreachable = peerhttp.ErrUnreachable

// Problem is the body of every answer that is an error.
type Problem struct {
	Error string `json:"error"`
	// Kind names the errors that a client tells apart.
	Kind   string             `json:"kind,omitempty"`
	Faults []topologies.Fault `json:"faults,omitempty"`
}

// err is the error that the node answered with, as far as it has a name.
func (p Problem) err() error {
	for _, known := range problems {
		if p.Kind != known.kind {
			continue
		}
		if known.err == ErrBadConfig && p.Faults != nil {
			return &deploy.ConfigError{Faults: p.Faults, Why: p.Error}
		}
		return NewError(p.Error, known.err)
	}
	return errors.New(p.Error)
}

// NewProblem returns the body of the answer to a request that failed with err, without secrets.
func NewProblem(err error) Problem {
	p := Problem{Error: err.Error()}
	for _, known := range problems {
		if errors.Is(err, known.err) {
			p.Kind = known.kind
		}
	}
	if bad, ok := errors.AsType[*deploy.ConfigError](err); ok {
		p.Error, p.Faults = bad.Why, bad.Faults
	}
	p.Error = topologies.Redact(p.Error)
	return p
}

// HTTPStatus returns the status of the answer to a request that failed with err.
func HTTPStatus(err error) int {
	code := http.StatusInternalServerError
	for _, p := range problems {
		if errors.Is(err, p.err) {
			code = p.code
		}
	}
	return code
}

// problems pairs errors with their HTTP status and their name in a Problem.
var problems = []struct {
	err  error
	kind string
	code int
}{
	{ErrNotFound, "not-found", http.StatusNotFound},
	{ErrUnauthenticated, "unauthenticated", http.StatusUnauthorized},
	{ErrForbidden, "forbidden", http.StatusForbidden},
	{ErrNoChaos, "no-chaos", http.StatusForbidden},
	{ErrBadConfig, "bad-config", http.StatusUnprocessableEntity},
	{deploy.ErrConflict, "conflict", http.StatusConflict},
	{ErrDraining, "draining", http.StatusServiceUnavailable},
	{ErrStarting, "starting", http.StatusServiceUnavailable},
	{ErrNodeUnreachable, "node-unreachable", http.StatusBadGateway},
}

// NewError returns an error with this text, for which errors.Is reports kind.
func NewError(text string, kind error) error { return &kindError{text, kind} }

type kindError struct {
	text string
	is   error
}

func (e *kindError) Error() string { return e.text }

func (e *kindError) Unwrap() error { return e.is }

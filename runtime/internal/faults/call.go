package faults

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// The paths on which a node serves the methods of its Node to the others, by POST.
const (
	ListPath   = "/peer/chaos/list"
	CheckPath  = "/peer/chaos/check"
	CopyPath   = "/peer/chaos/copy"
	InjectPath = "/peer/chaos/inject"
	HealPath   = "/peer/chaos/heal"
)

// callTimeout bounds the wait for another node.
const callTimeout = 2 * time.Second

var statuses = map[error]int{
	ErrInvalid: http.StatusBadRequest, ErrNotAllowed: http.StatusForbidden, ErrNoTarget: http.StatusNotFound, ErrUnknownFault: http.StatusNotFound,
	ErrConflict: http.StatusConflict, peerhttp.ErrUnreachable: http.StatusBadGateway,
}

// HTTPStatus returns the status for an error of this package, also one that another node answered with.
func HTTPStatus(err error) int {
	if remote, ok := errors.AsType[*peerhttp.StatusError](err); ok {
		return remote.Status
	}
	for known, status := range statuses {
		if errors.Is(err, known) {
			return status
		}
	}
	return http.StatusInternalServerError
}

// method is a method of Node, and the path that leads to it on other nodes.
type method[Request, Response any] struct {
	path  string
	local func(Request) (Response, error)
}

// call runs m on the nodes in parallel, and returns their replies in the same order.
func (m method[Request, Response]) call(ctx context.Context, peers *peerhttp.Network, as httpauth.Caller, nodes []peerhttp.Member, request Request) []peerhttp.Reply[Response] {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	body, _ := json.Marshal(request) // plain data
	return task.Map(nodes, func(node peerhttp.Member) peerhttp.Reply[Response] {
		r := peerhttp.Reply[Response]{Node: node}
		if node.Self {
			r.Value, r.Err = m.local(request)
		} else {
			r.Value, r.Err = peerhttp.Ask[Response](ctx, peers, node, peerhttp.Request{Caller: as, Method: http.MethodPost, Path: m.path, Body: body})
		}
		return r
	})
}

package adminserver

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// relayTimeout is how long a client may take for each piece of an answer.
const relayTimeout = 30 * time.Second

// forwarding is the audit log's detail on the node that passed a request on.
type forwarding struct {
	To string `json:"forwardedTo"`
	// Unredacted is recorded here too, since an edge host has no audit log.
	Unredacted bool `json:"unredacted,omitempty"`
}

// forwardable has the node that ?node= names answer a route. The caller's role is checked
// here first, and both nodes audit the request.
func forwardable(closing context.Context, peers *peerhttp.Network, to route) route {
	if to.role == httpauth.Open {
		return to
	}
	local := to.handler
	_, path, _ := strings.Cut(to.pattern, " ")
	onlyHere := path == backupPath || strings.HasPrefix(path, "/debug/")
	to.handler = func(w http.ResponseWriter, r *http.Request) {
		name := r.URL.Query().Get("node")
		if name == "" || callerOf(w).Via != "" {
			local(w, r)
			return
		}
		switch member, err := peers.Find(name); {
		case err != nil:
			refuse(w, http.StatusNotFound, admin.NewError(err.Error(), admin.ErrNotFound))
		case member.Self:
			local(w, r)
		case onlyHere:
			refuse(w, http.StatusBadRequest, fmt.Errorf("backups and profiles are not forwarded: ask node %s itself", member.Name))
		default:
			forward(closing, w, r, member.Name, func(ctx context.Context, q peerhttp.Request) (*http.Response, error) { return peers.Do(ctx, member, q) })
		}
	}
	return to
}

func forward(closing context.Context, w http.ResponseWriter, r *http.Request, to string, do func(context.Context, peerhttp.Request) (*http.Response, error)) {
	auditAs(w, forwarding{to, asksUnredacted(r.URL.Query())})
	body, err := io.ReadAll(r.Body)
	if err != nil {
		refuseBody(w, err)
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	if r.Method != http.MethodPost { // a long poll must not hold up the node's stop
		defer context.AfterFunc(closing, cancel)()
	}
	answer, err := do(ctx, peerhttp.Request{Caller: callerOf(w), Method: r.Method, Path: r.URL.RequestURI(), Body: body})
	if err != nil {
		if ctx.Err() != nil && closing.Err() != nil {
			err = admin.ErrDraining
		}
		conclude(w, nil, err)
		return
	}
	defer func() { _ = answer.Body.Close() }()
	answer.Header.Del("Connection")
	if err := hideNames(w, answer); err != nil {
		conclude(w, nil, fmt.Errorf("read the answer of %s: %w", to, err))
		return
	}
	maps.Copy(w.Header(), answer.Header)
	w.WriteHeader(answer.StatusCode)
	if _, err := io.Copy(deadlineWriter{w}, answer.Body); err != nil {
		panic(http.ErrAbortHandler) // the client must not take a part for the whole
	}
}

// filteredMax bounds a relayed answer from which names are removed.
const filteredMax = 64 << 20

// hideNames filters an answer for the caller of w: an edge host knows no ACLs.
func hideNames(w http.ResponseWriter, answer *http.Response) error {
	filter := namesFor(w)
	if filter == nil || answer.StatusCode != http.StatusOK || answer.Header.Get("Content-Type") != "application/json" {
		return nil
	}
	text, err := io.ReadAll(io.LimitReader(answer.Body, filteredMax)) // one that is cut off is no JSON
	if err == nil {
		text, err = filter.JSON(text)
	}
	answer.Header.Del("Content-Length")
	answer.Body = struct {
		io.Reader
		io.Closer
	}{bytes.NewReader(text), answer.Body}
	return err
}

// deadlineWriter cuts off a client that stops reading.
type deadlineWriter struct{ w http.ResponseWriter }

func (d deadlineWriter) Write(b []byte) (int, error) {
	limitWrite(d.w)
	return d.w.Write(b)
}

// limitWrite gives the client relayTimeout to take what is written next.
func limitWrite(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(relayTimeout)) // an embedder's writer may have none
}

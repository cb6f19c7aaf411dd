package adminserver

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

func TestForwardedPollEndsWhenTheNodeStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := peerhttp.New(peerhttp.Options{
			Members: func() []peerhttp.Member {
				return []peerhttp.Member{{ID: 1, Name: "n1", Self: true, Up: true}, {ID: 2, Name: "n2", Up: true}}
			},
			Join: func(net.Conn, int32) {}, // n2 never answers
		})
		closing, stop := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, stop)
		w, began := httptest.NewRecorder(), time.Now()
		forwardable(closing, peers, route{tapPoll, httpauth.Admin, toPollTap, nil}).handler(w, httptest.NewRequest(http.MethodGet, "/api/v1/tap/events?node=n2", nil))
		if took := time.Since(began); w.Code != http.StatusServiceUnavailable || took != time.Second {
			t.Errorf("got %d %s after %v, want 503 as the node stops", w.Code, w.Body, took)
		}
	})
}

// forwardRecorder notes whether the first write had a deadline.
type forwardRecorder struct {
	*httptest.ResponseRecorder
	limited bool
}

func (w *forwardRecorder) SetWriteDeadline(time.Time) error {
	w.limited = w.limited || w.Body.Len() == 0
	return nil
}

func TestAnswersHaveAWriteDeadline(t *testing.T) {
	s := NewFor(struct{ FakeNode }{}, Options{Log: slog.New(slog.DiscardHandler)})
	for _, path := range []string{"/api/v1/topology/examples", "/api/v1/openapi.json", "/api/v1/nothing"} {
		w := &forwardRecorder{ResponseRecorder: httptest.NewRecorder()}
		if s.handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)); !w.limited {
			t.Errorf("%s: a client that stops reading would hold the answer (%d) for ever", path, w.Code)
		}
	}
}

// An edge host has no audit log, so the node that forwards to it must record the request.
func TestAForwardedRequestForUnmaskedLettersIsAuditedAsSuch(t *testing.T) {
	w := &response{ResponseWriter: httptest.NewRecorder()}
	r := httptest.NewRequest(http.MethodGet, "/api/v1/dlq/letters?node=web-1&unredacted=true", nil)
	forward(t.Context(), w, r, "web-1", func(context.Context, peerhttp.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	})
	if detail := w.event("GET /api/v1/dlq/letters", true).Detail; !strings.Contains(detail, `"unredacted":true`) {
		t.Errorf("the audit line has %s", detail)
	}
}

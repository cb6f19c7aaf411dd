package http

import (
	"compress/gzip"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// rig is a sink with a server that needs no network.
type rig struct {
	t    *testing.T
	sink api.Sink

	status func(body string) int // nil: 200
	header http.Header           // of responses
	text   string                // of responses

	requests []string    // their bodies, unpacked
	last     http.Header // of the last request
	stored   []string    // the lines of the accepted requests
	letters  []string    // "BODY: CODE", of the deliveries that succeeded
	pending  []string    // those of the current delivery
}

// newRig takes properties as name, value, name, …; batchFormat is lines unless they set it.
func newRig(t *testing.T, properties ...string) *rig {
	r := &rig{t: t, header: http.Header{}}
	texts := map[string]string{"endpoint": "http://service/in?password=in-the-query", "batchFormat": "lines"}
	for pair := range slices.Chunk(properties, 2) {
		texts[pair[0]] = pair[1]
	}
	var err error
	r.sink, err = New(topologies.SettingsOf(kinds.Sink, "http", texts), api.Env{
		Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters),
		DeadLetter: func(s *record.Slab, i int, code, _ string) {
			r.pending = append(r.pending, fmt.Sprintf("%s: %s", s.Body(i), code))
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	switch s := r.sink.(type) {
	case *batchSink:
		s.http.Transport = r
	case *httpSink:
		s.http.Transport = r
	}
	return r
}

func (r *rig) RoundTrip(request *http.Request) (_ *http.Response, err error) {
	reader := request.Body
	if request.Header.Get("Content-Encoding") == "gzip" {
		if reader, err = gzip.NewReader(reader); err != nil {
			return nil, err
		}
	}
	data, err := io.ReadAll(reader)
	if err != nil {
		return nil, err
	}
	body, status := string(data), http.StatusOK
	r.requests = append(r.requests, body)
	r.last = request.Header
	if r.status != nil {
		status = r.status(body)
	}
	if status == http.StatusOK {
		r.stored = append(r.stored, strings.Fields(body)...)
	}
	return &http.Response{StatusCode: status, Header: r.header, Body: io.NopCloser(strings.NewReader(r.text))}, nil
}

// deliver offers bodies as the first events of a channel, each with the header host.
func (r *rig) deliver(bodies ...string) error {
	slab := record.NewSlab(1024)
	defer slab.Release()
	for i, body := range bodies {
		slab.Append([]byte(body))
		slab.SetHeader(i, "host", []byte("h1"))
	}
	r.pending = nil
	err := r.sink.Deliver(r.t.Context(), &api.Batch{Views: []record.View{slab.View()}, First: -1, Origin: "c1", Places: []record.Offset{0}})
	if err == nil {
		r.letters = append(r.letters, r.pending...)
	}
	return err
}

func (r *rig) mustDeliver(bodies ...string) {
	r.t.Helper()
	if err := r.deliver(bodies...); err != nil {
		r.t.Fatalf("deliver %d events: %v", len(bodies), err)
	}
}

func (r *rig) want(what string, got []string, want ...string) {
	r.t.Helper()
	if !slices.Equal(got, want) {
		r.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// refusing answers status to a request that holds "bad".
func refusing(status int) func(string) int {
	return func(body string) int {
		if strings.Contains(body, "bad") {
			return status
		}
		return http.StatusOK
	}
}

func always(status int) func(string) int { return func(string) int { return status } }

// numbered returns n bodies that begin with prefix, in sorted order.
func numbered(prefix string, n int) []string {
	bodies := make([]string, n)
	for i := range bodies {
		bodies[i] = fmt.Sprintf("%s%04d", prefix, i)
	}
	return bodies
}

package http

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// restartWait is how long a request waits for a JVM that is being restarted.
	restartWait = 5 * time.Second
	// exceptionLogEvery spaces the logged exceptions, which clients can cause.
	exceptionLogEvery = 10 * time.Second
)

// javaHandler is a Flume HTTPSourceHandler. sluice serves the request; the JVM only
// turns it into events.
type javaHandler struct {
	spec   jvm.Spec
	max    int64
	plugin *jvm.Plugin
	logged atomic.Int64 // when an exception was last logged, in ns since 1970
}

func newJavaHandler(s topologies.Settings, max int64, env api.Env) *javaHandler {
	config, _ := jvm.ConfigFor(s, env.Log) // its errors are in s.Err
	return &javaHandler{max: max, spec: jvm.Spec{Config: config, Adapter: "HttpHandler", Args: func(e *jvm.Encoder) { e.Component(s) }}}
}

func (h *javaHandler) limit() int64 { return h.max }

func (h *javaHandler) events(r *http.Request, batch *record.Slab) error {
	waiting, cancel := context.WithTimeout(r.Context(), restartWait)
	defer cancel()
	object, err := h.plugin.Await(waiting)
	var refusal error
	if err == nil {
		err = object.Call(r.Context(), 0, func(e *jvm.Encoder) { encodeRequest(e, r, batch.Buffer()) }, func(d *jvm.Decoder) {
			if d.Bool() {
				d.ReplaceEvents(batch)
			} else {
				refusal = refused(http.StatusBadRequest, "Bad request from client. %s", servertext.OneLine(topologies.Redact(d.Text())))
			}
		})
		h.plugin.Report(err)
	}
	if err == nil {
		return refusal
	}
	// An exception may tell of the server, so the client gets none of it.
	thrown, ok := errors.AsType[*jvm.Error](err)
	if !ok || thrown.Fatal || object == nil {
		return refused(http.StatusServiceUnavailable, "the handler is restarting; retry later")
	}
	if now, last := time.Now().UnixNano(), h.logged.Load(); now-last > int64(exceptionLogEvery) && h.logged.CompareAndSwap(last, now) {
		h.spec.Log.Warn("Java handler failed; answering with 500", "err", thrown, "stack", thrown.Stack)
	}
	return refused(http.StatusInternalServerError, "the handler failed on this request; see the agent's log")
}

// encodeRequest writes what the host's HttpRequest reads.
func encodeRequest(e *jvm.Encoder, r *http.Request, body []byte) {
	parts := map[string]string{"method": r.Method, "protocol": r.Proto, "scheme": "http", "uri": r.URL.EscapedPath(), "path": r.URL.Path}
	port := "80"
	if r.TLS != nil {
		parts["scheme"], port = "https", "443"
	}
	if r.URL.RawQuery != "" || r.URL.ForceQuery {
		parts["query"] = r.URL.RawQuery
	}
	local := ""
	if addr, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		local = addr.String()
	}
	for name, address := range map[string]string{"remote": r.RemoteAddr, "local": local, "server": cmp.Or(r.Host, local)} {
		host, own, err := net.SplitHostPort(address)
		if err != nil {
			host = strings.Trim(address, "[]")
		}
		parts[name+"Host"], parts[name+"Port"] = host, cmp.Or(own, port)
	}
	e.Map(parts)

	headers := r.Header.Clone() // net/http has taken these two out
	headers["Host"], headers["Transfer-Encoding"] = strings.Fields(r.Host), r.TransferEncoding
	count := 0
	for _, values := range headers {
		count += len(values)
	}
	e.Int(count)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		for _, value := range headers[name] {
			e.Text(name)
			e.Text(value)
		}
	}
	e.Bytes(body)
}

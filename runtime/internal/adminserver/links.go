package adminserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/link"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

const linkPath = "/api/v1/link"

// linkAPI serves cluster links.
type linkAPI struct{ s *Server }

func (l linkAPI) routes() []route {
	routes := []route{
		{"GET " + linkPath + "s", httpauth.Reader, monitoring, l.atCoordinator(l.list)},
		{"GET " + linkPath, httpauth.Reader, monitoring, l.atCoordinator(l.status)},
	}
	for _, op := range link.Operations {
		routes = append(routes, route{"POST " + linkPath + "/" + op.Name, httpauth.Admin, linkNeeds[op.Name], l.operation(op)})
	}
	return routes
}

func (l linkAPI) atCoordinator(local http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if to, elsewhere := l.s.o.Links.Coordinator(); elsewhere && callerOf(w).Via == "" {
			forward(l.s.closing, w, r, to.Name, func(ctx context.Context, q peerhttp.Request) (*http.Response, error) {
				return l.s.o.Peers.Do(ctx, to, q)
			})
			return
		}
		local(w, r)
	}
}

func (l linkAPI) list(w http.ResponseWriter, r *http.Request) {
	list, err := l.s.o.Links.List(r.Context())
	concludeLink(w, list, err)
}

func (l linkAPI) status(w http.ResponseWriter, r *http.Request) {
	status, err := l.s.o.Links.Status(r.Context(), r.URL.Query().Get("name"))
	concludeLink(w, status, err)
}

func (l linkAPI) operation(op link.Operation) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var audited linkapi.LinkRequest
		var body bytes.Buffer
		if r.Body = io.NopCloser(io.TeeReader(r.Body, &body)); !read(w, r, &audited) {
			return
		}
		q := audited
		audited.Config, audited.Import, audited.From = nil, nil, q.From[strings.LastIndex(q.From, "@")+1:]
		handler := func(w http.ResponseWriter, r *http.Request) {
			result, err := l.s.o.Links.Do(r.Context(), op, q)
			concludeLink(w, result, err)
		}
		if !op.ReadOnly && !l.s.o.Links.HasJob(q.Job) {
			r.Body, handler = io.NopCloser(&body), l.atCoordinator(handler)
		}
		handler(w, r)
	}
}

func concludeLink(w http.ResponseWriter, v any, err error) {
	for from, to := range map[error]error{link.ErrNotFound: admin.ErrNotFound, link.ErrInvalid: admin.ErrBadConfig, link.ErrUnavailable: admin.ErrStarting} {
		if errors.Is(err, from) {
			conclude(w, nil, admin.NewError(err.Error(), to))
			return
		}
	}
	if err != nil {
		refuse(w, http.StatusConflict, err)
		return
	}
	answer(w, http.StatusOK, v)
}

var (
	linkLag      = desc("sluice_link_lag_offsets", "Offsets that the mirror partitions which the node leads were behind their source at their last fetch.", "link")
	linkBytes    = desc("sluice_link_fetched_bytes_total", "Bytes that the node has fetched for a link since it was last changed.", "link")
	linkBackLag  = desc("sluice_link_copy_back_lag_offsets", "Committed offsets of promoted topics that are not copied back to the source yet. It is 0 except on the controller's node.", "link")
	linkProblems = desc("sluice_link_problems", "Problems of a link that the node knows; `sluice link status` names them.", "link")
)

// Describe sends nothing, as links come and go.
func (linkAPI) Describe(chan<- *prometheus.Desc) {}

// Collect reports this node's share of each link.
func (l linkAPI) Collect(to chan<- prometheus.Metric) {
	m := meter{to: to}
	for _, h := range l.s.o.Links.Health() {
		m.gauge(linkLag, float64(h.Lag), h.Link)
		m.gauge(linkBackLag, float64(h.CopyBackLag), h.Link)
		m.counter(linkBytes, h.Bytes, h.Link)
		m.gauge(linkProblems, float64(h.Problems), h.Link)
	}
}

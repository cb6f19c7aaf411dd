package adminserver

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// tapPoll is not audited: opening the tap was, and a client polls several times a second.
const tapPoll = "GET /api/v1/tap/events"

// askNodesMax is how long a list from all nodes waits for one of them.
const askNodesMax = 3 * time.Second

type tapHandlers struct {
	hub     *tap.Hub // may be nil
	peers   *peerhttp.Network
	closing context.Context
}

func (s *Server) taps() tapHandlers { return tapHandlers{s.o.Taps, s.o.Peers, s.closing} }

func (h tapHandlers) components(w http.ResponseWriter, r *http.Request) {
	all := admin.TapComponents{Components: append([]tap.Component{}, h.hub.Components()...)}
	if !r.URL.Query().Has("node") {
		for _, reply := range peerhttp.AskAll[admin.TapComponents](r.Context(), h.peers, askNodesMax, peerhttp.Request{Caller: callerOf(w), Path: r.URL.Path + "?node="}) {
			switch {
			case reply.Node.Self:
			case reply.Err != nil:
				all.Unreachable = append(all.Unreachable, reply.Node.Name)
			default:
				all.Components = append(all.Components, reply.Value.Components...)
			}
		}
	}
	answer(w, http.StatusOK, all)
}

func (h tapHandlers) open(_ context.Context, q tap.Request) (tap.Opened, error) {
	return h.hub.Open(h.closing, q)
}

func (h tapHandlers) events(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	cursor, err := strconv.ParseInt(cmp.Or(query.Get("cursor"), "0"), 10, 64)
	wait, waitErr := time.ParseDuration(cmp.Or(query.Get("wait"), "0s"))
	if err != nil || waitErr != nil {
		refuse(w, http.StatusBadRequest, errors.New("cursor is a number from the previous answer, and wait a duration such as 2s"))
		return
	}
	page, err := h.hub.Read(r.Context(), query.Get("id"), cursor, wait)
	if denied := authorize(w, r); denied != nil { // an ACL may have been removed during the wait
		conclude(w, nil, denied)
		return
	}
	concludeTap(w, page, err)
}

func (h tapHandlers) close(_ context.Context, q admin.TapID) error {
	h.hub.Close(q.ID)
	return nil
}

func concludeTap(w http.ResponseWriter, v any, err error) {
	switch {
	case err == nil:
		answer(w, http.StatusOK, v)
	case errors.Is(err, tap.ErrNotFound):
		refuse(w, http.StatusNotFound, admin.NewError(err.Error(), admin.ErrNotFound))
	case errors.Is(err, tap.ErrTooMany):
		refuse(w, http.StatusTooManyRequests, err)
	default:
		refuse(w, http.StatusBadRequest, err)
	}
}

package adminserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
	"github.com/sluicehq/sluice/runtime/internal/dlq"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

const (
	dlqPath = "/api/v1/dlq"
	// dlqGatherTimeout is how long the list of queues waits for a node.
	dlqGatherTimeout = 3 * time.Second
)

// withDeadLetters answers a request with what fn does with the node's dead letters.
func (s *Server) withDeadLetters(w http.ResponseWriter, fn func(*dlq.Service) (any, error)) {
	service := s.o.DeadLetters
	if service == nil {
		conclude(w, nil, fmt.Errorf("%w: this node keeps no dead letters", admin.ErrNotFound))
		return
	}
	v, err := fn(service)
	switch {
	case errors.Is(err, dlq.ErrNotFound):
		conclude(w, nil, admin.NewError(err.Error(), admin.ErrNotFound))
	case errors.Is(err, dlq.ErrInvalid):
		refuse(w, http.StatusBadRequest, err)
	default:
		concludeKafka(w, v, err)
	}
}

func (s *Server) dlqQueues(w http.ResponseWriter, r *http.Request) {
	s.withDeadLetters(w, func(d *dlq.Service) (any, error) {
		if r.URL.Query().Has("node") || callerOf(w).Via != "" {
			return admin.DeadLetterQueues{Queues: d.Queues()}, nil
		}
		all := admin.DeadLetterQueues{Queues: []admin.DeadLetterQueue{}, Unreachable: map[string]string{}}
		request := peerhttp.Request{Caller: peerhttp.AsNode, Path: dlqPath + "?node="}
		for _, reply := range peerhttp.AskAll[admin.DeadLetterQueues](r.Context(), s.o.Peers, dlqGatherTimeout, request) {
			all.Queues = append(all.Queues, reply.Value.Queues...)
			if reply.Err != nil {
				all.Unreachable[reply.Node.Name] = reply.Err.Error()
			}
		}
		s.fleet().addHostQueues(r.Context(), &all)
		return all, nil
	})
}

// dlqCount reads an optional number of a query.
func dlqCount(query url.Values, name string) (int, error) {
	n, err := paging.Number(query, name, 0, 0, math.MaxInt32)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", dlq.ErrInvalid, err)
	}
	return n, nil
}

func asksUnredacted(query url.Values) bool { return query.Get("unredacted") == "true" }

// auditReading records which letters a request reads, and whether it asks for unmasked events.
func auditReading(w http.ResponseWriter, query url.Values, letters admin.DeadLetterSelection) (unredacted bool) {
	unredacted = asksUnredacted(query)
	auditAs(w, struct {
		admin.DeadLetterSelection
		Unredacted bool `json:"unredacted,omitempty"`
	}{letters, unredacted})
	return unredacted
}

func (s *Server) dlqLetters(w http.ResponseWriter, r *http.Request) {
	s.withDeadLetters(w, func(d *dlq.Service) (any, error) {
		query := r.URL.Query()
		selection := admin.DeadLetterSelection{Queue: query.Get("queue"), Code: query.Get("code"), Where: query.Get("where")}
		unredacted := auditReading(w, query, admin.DeadLetterSelection{Queue: selection.Queue})
		limit, badLimit := dlqCount(query, "limit")
		maxBody, badMax := dlqCount(query, "maxBody")
		if err := errors.Join(badLimit, badMax); err != nil {
			return nil, err
		}
		return d.Letters(r.Context(), admin.DeadLetterQuery{DeadLetterSelection: selection, Cursor: query.Get("cursor"), Limit: limit, MaxBody: maxBody, Unredacted: unredacted})
	})
}

func (s *Server) dlqLetter(w http.ResponseWriter, r *http.Request) {
	s.withDeadLetters(w, func(d *dlq.Service) (any, error) {
		query := r.URL.Query()
		unredacted := auditReading(w, query, admin.DeadLetterSelection{Queue: query.Get("queue"), IDs: []string{query.Get("id")}})
		maxBody, err := dlqCount(query, "maxBody")
		if err != nil {
			return nil, err
		}
		return d.Letter(r.Context(), query.Get("queue"), query.Get("id"), maxBody, unredacted)
	})
}

func (s *Server) dlqEdit(w http.ResponseWriter, r *http.Request) {
	var edit admin.DeadLetterEdit
	if read(w, r, &edit) {
		auditAs(w, admin.DeadLetterSelection{Queue: edit.Queue, IDs: []string{edit.ID}}) // not the event
		s.withDeadLetters(w, func(d *dlq.Service) (any, error) { return d.Edit(r.Context(), edit) })
	}
}

func (s *Server) dlqRedrive(w http.ResponseWriter, r *http.Request) {
	var request admin.DeadLetterRedrive
	if read(w, r, &request) {
		dial := func(opts ...kgo.Opt) (*kgo.Client, error) {
			if s.o.EdgeHost != nil && s.o.Kafka == nil {
				return nil, fmt.Errorf("%w: an edge host redrives only into its channels; deploy a sink that takes the events, and leave out --topic", dlq.ErrInvalid)
			}
			return s.o.Kafka.ForCaller(callerOf(w), opts...)
		}
		s.withDeadLetters(w, func(d *dlq.Service) (any, error) { return d.Redrive(r.Context(), request, dial, s.o.Peers) })
	}
}

func (s *Server) dlqForPeer(w http.ResponseWriter, r *http.Request) {
	var q dlq.PeerRequest
	if read(w, r, &q) {
		s.withDeadLetters(w, func(d *dlq.Service) (any, error) { return d.ServePeer(r.Context(), q) })
	}
}

func (s *Server) dlqPurge(w http.ResponseWriter, r *http.Request) {
	var request admin.DeadLetterPurge
	if read(w, r, &request) {
		s.withDeadLetters(w, func(d *dlq.Service) (any, error) { return d.Purge(request) })
	}
}

func (s *Server) dlqJob(w http.ResponseWriter, r *http.Request) {
	s.withDeadLetters(w, func(d *dlq.Service) (any, error) { return d.Job(r.URL.Query().Get("id")) })
}

func (s *Server) dlqCancel(w http.ResponseWriter, r *http.Request) {
	var job admin.DeadLetterCancel
	if read(w, r, &job) {
		s.withDeadLetters(w, func(d *dlq.Service) (any, error) { return d.Cancel(job.ID) })
	}
}

var (
	dlqLetters  = desc("sluice_dead_letter_queue_events", "Dead letters that wait in the queue; category is source or sink.", "node", "agent", "component", "category")
	dlqBytes    = desc("sluice_dead_letter_queue_bytes", "Size of the dead-letter queue's file.", "node", "agent", "component", "category")
	dlqMaxBytes = desc("sluice_dead_letter_queue_max_bytes", "deadLetter.maxBytes of the queue; absent if it has no limit.", "node", "agent", "component", "category")
	dlqFull     = desc("sluice_dead_letter_queue_full", "1 when the dead-letter queue is at its limit, and so blocks or discards.", "node", "agent", "component", "category")
	dlqRemoved  = desc("sluice_dead_letters_removed_total", "Dead letters that are gone, by reason: redriven, purged, discarded (by a full queue).", "node", "agent", "component", "category", "reason")
)

func (m meter) deadLetterQueues(queues []admin.DeadLetterQueue) {
	for _, q := range queues {
		on := []string{q.Node, q.Agent, q.Component, q.Category}
		m.gauge(dlqLetters, float64(q.Letters), on...)
		m.gauge(dlqBytes, float64(q.Bytes), on...)
		m.gauge(dlqFull, truth(q.Full), on...)
		if q.MaxBytes > 0 {
			m.gauge(dlqMaxBytes, float64(q.MaxBytes), on...)
		}
		m.byReason(dlqRemoved, map[string]int64{"redriven": q.Redriven, "purged": q.Purged, "discarded": q.Discarded}, on)
	}
}

// Limits of the edge hosts' part in the cluster's list of dead-letter queues.
const (
	dlqHostsMax     = 50
	dlqHostBytesMax = 256 << 10
)

// addHostQueues adds the queues of the hosts that have reported dead letters.
func (f fleetAPI) addHostQueues(ctx context.Context, all *admin.DeadLetterQueues) {
	if f.service == nil || !f.service.Enabled() {
		return
	}
	hosts := hostsToAsk(f.service.View(ctx, fleet.Query{}).Hosts, all.Unreachable)
	ctx, cancel := context.WithTimeout(ctx, dlqGatherTimeout)
	defer cancel()
	queues, errs := make([][]admin.DeadLetterQueue, len(hosts)), make([]error, len(hosts))
	task.Parallel(hosts, func(i int, h string) { queues[i], errs[i] = f.hostQueues(ctx, h) })
	for i, h := range hosts {
		all.Queues = append(all.Queues, queues[i]...)
		if errs[i] != nil {
			all.Unreachable[h] = errs[i].Error()
		}
	}
}

// hostsToAsk returns connected hosts with dead letters, and says in leftOut why others are missing.
func hostsToAsk(hosts []admin.FleetHost, leftOut map[string]string) []string {
	var connected, away []string
	for _, h := range hosts {
		switch {
		case h.DeadLetters == 0:
		case h.State == admin.HostConnected:
			connected = append(connected, h.Name)
		default:
			away = append(away, h.Name)
		}
	}
	leave := func(names []string, why string) {
		if len(names) == 1 {
			leftOut[names[0]] = why
		} else if len(names) > 1 {
			leftOut[fmt.Sprintf("%d hosts, such as %s,", len(names), names[0])] = why
		}
	}
	asked := min(len(connected), dlqHostsMax)
	leave(away, "not connected; see sluice fleet list")
	leave(connected[asked:], fmt.Sprintf("only %d hosts are asked at once; name one with --node", dlqHostsMax))
	return connected[:asked]
}

func (f fleetAPI) hostQueues(ctx context.Context, host string) ([]admin.DeadLetterQueue, error) {
	response, err := f.service.Do(ctx, host, peerhttp.Request{Caller: peerhttp.AsNode, Path: dlqPath + "?node=" + host})
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %d; try sluice dlq list --node %s", response.StatusCode, host)
	}
	var own admin.DeadLetterQueues
	if err := json.NewDecoder(io.LimitReader(response.Body, dlqHostBytesMax)).Decode(&own); err != nil {
		return nil, err
	}
	for i := range own.Queues { // later requests go there, so a host must not name another
		own.Queues[i].Node = host
	}
	return own.Queues, nil
}

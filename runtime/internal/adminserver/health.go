package adminserver

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

func needsRestart(problems []health.Problem) bool {
	return slices.ContainsFunc(problems, func(p health.Problem) bool { return p.NeedsRestart })
}

// livez fails only if a restart would help.
func (s *Server) livez(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if needsRestart(s.o.Reporter.Problems()) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, "needs a restart; see /readyz?verbose\n")
		return
	}
	_, _ = io.WriteString(w, "ok\n")
}

// readyz says whether everything deployed runs; with ?verbose, what does not.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	st := s.snapshot()
	code := http.StatusOK
	if !st.Ready() {
		code = http.StatusServiceUnavailable
	}
	if r.URL.Query().Has("verbose") {
		reasons, parts := st.Reasons(), st.Parts()
		if callerOf(w).Role < httpauth.Reader { // they name agents, files and servers
			reasons, parts = nil, []admin.PartState{}
			if unready, unhealthy := code != http.StatusOK, len(st.Problems) > 0; unready || unhealthy {
				reasons = []admin.Reason{{Part: "node", State: agent.Starting, Reason: "log in with the reader role to see why", Blocks: unready, Unhealthy: unhealthy}}
			}
		}
		if reasons == nil {
			reasons = []admin.Reason{}
		}
		answer(w, code, admin.Readiness{Ready: code == http.StatusOK, Reasons: reasons, Parts: parts, NeedsRestart: needsRestart(st.Problems)})
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	if code == http.StatusOK {
		_, _ = io.WriteString(w, "ok\n")
		return
	}
	_, _ = fmt.Fprintln(w, "not ready; see /readyz?verbose")
}

var nodeUnhealthy = desc("sluice_node_unhealthy", "1 while this cause keeps the node from doing its work: slow_disk, slow_data_disk, offline_disk, actor_down, actor_crash_loop, stalled, damaged_replica, damaged_store, cluster_fenced, broken_link, other_cluster.", "node", "cause")

func (m meter) problems(node string, list []health.Problem) {
	for _, cause := range health.Causes {
		m.gauge(nodeUnhealthy, truth(slices.ContainsFunc(list, func(p health.Problem) bool { return p.Cause == cause })), node, cause)
	}
}

// brokerProbe is /readyz/broker, which paces rolling restarts and selects bootstrap servers.
type brokerProbe struct {
	status  func() admin.Status
	cluster func() (admin.ClusterStatus, error)
	// caughtUp stays set: under load every node may have a lagging replica, and clients
	// would be left without a bootstrap server.
	caughtUp atomic.Bool
}

func (p *brokerProbe) serve(w http.ResponseWriter, _ *http.Request) {
	if err := p.check(); err != nil {
		if callerOf(w).Role < httpauth.Reader { // the reason names topics and servers
			err = errors.New("not ready; log in with the reader role to see why")
		}
		refuse(w, http.StatusServiceUnavailable, errors.New(namesFor(w).Text(err.Error())))
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, "ok\n")
}

func (p *brokerProbe) check() error {
	// Of all reasons, only these are the broker's. With a full disk it still serves
	// the reads and deletions that free space, and under a fence what it takes to lift that.
	s := p.status()
	s.Problems = slices.DeleteFunc(slices.Clone(s.Problems), func(p health.Problem) bool { return p.Cause == health.ClusterFenced })
	own := admin.Status{Draining: s.Draining, Waiting: s.Waiting, Fenced: s.Fenced, Failed: s.Failed, Problems: s.Problems, Store: admin.StoreStatus{Writable: true}}
	for _, r := range own.Reasons() {
		if r.Blocks {
			return errors.New(r.Reason)
		}
	}
	c, err := p.cluster()
	if err != nil {
		return err
	}
	if self, ok := c.Named(c.Asked); !ok || self.State == "gone" {
		return errors.New("this node is not a member of the cluster; restart it to rejoin")
	}
	if len(c.CatchingUp) > 0 && !p.caughtUp.Load() {
		return fmt.Errorf("replicas not in sync yet: %d, such as %s", len(c.CatchingUp), c.CatchingUp[0])
	}
	p.caughtUp.Store(true)
	return nil
}

package adminserver

import (
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

func needsRestart(problems []admin.NodeProblem) bool {
	return slices.ContainsFunc(problems, func(p admin.NodeProblem) bool { return p.NeedsRestart })
}

// livez fails only if a restart would help.
func (s *Server) livez(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if needsRestart(s.o.Reporter.Problems()) {
		w.WriteHeader(http.StatusServiceUnavailable)
		io.WriteString(w, "needs a restart; see /readyz?verbose\n")
		return
	}
	io.WriteString(w, "ok\n")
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
		io.WriteString(w, "ok\n")
		return
	}
	fmt.Fprintln(w, "not ready; see /readyz?verbose")
}

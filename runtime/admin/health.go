package admin

import (
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

func needsRestart(problems []NodeProblem) bool {
	return slices.ContainsFunc(problems, func(p NodeProblem) bool { return p.NeedsRestart })
}

// livez fails only if a restart would help.
func (s *Server) livez(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if needsRestart(s.node.Problems()) {
		w.WriteHeader(http.StatusServiceUnavailable)
		io.WriteString(w, "needs a restart; see /readyz?verbose\n")
		return
	}
	io.WriteString(w, "ok\n")
}

// Readiness is the answer of /readyz?verbose.
type Readiness struct {
	Ready   bool        `json:"ready"`
	Reasons []Reason    `json:"reasons"` // blocking ones make Ready false
	Parts   []PartState `json:"parts"`   // all of them
	// NeedsRestart is true while /livez fails.
	NeedsRestart bool `json:"needsRestart,omitempty"`
}

// Healthy says that the node is ready, and that all its work gets done.
func (r Readiness) Healthy() bool {
	return r.Ready && !slices.ContainsFunc(r.Reasons, func(why Reason) bool { return why.Unhealthy })
}

// PartState is how a part of the node is, by the name that it has in a Reason.
type PartState struct {
	Part  string      `json:"part"`
	State agent.State `json:"state"`
}

// Parts are the states of the node, its store, its broker, and of every agent
// with its sources, channels and sinks.
func (s Status) Parts() []PartState {
	own := []string{"node", "store"}
	if s.Kafka != nil {
		own = append(own, "broker")
	}
	var list []PartState
	reasons := s.Reasons()
	for _, name := range own { // running, unless there is a reason
		p := PartState{name, agent.Running}
		if i := slices.IndexFunc(reasons, func(r Reason) bool { return r.Part == name }); i >= 0 {
			p.State = reasons[i].State
		}
		list = append(list, p)
	}
	for _, a := range s.Agents {
		at := "agent/" + a.Name
		list = append(list, PartState{at, a.State})
		eachPart(a, func(category string, p agent.Part) {
			list = append(list, PartState{at + "/" + category + "/" + p.Name, p.State})
		})
	}
	return list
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
			reasons, parts = nil, []PartState{}
			if unready, unhealthy := code != http.StatusOK, len(st.Problems) > 0; unready || unhealthy {
				reasons = []Reason{{Part: "node", State: agent.Starting, Reason: "log in with the reader role to see why", Blocks: unready, Unhealthy: unhealthy}}
			}
		}
		if reasons == nil {
			reasons = []Reason{}
		}
		answer(w, code, Readiness{Ready: code == http.StatusOK, Reasons: reasons, Parts: parts, NeedsRestart: needsRestart(st.Problems)})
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

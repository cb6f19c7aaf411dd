package adminserver

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// response is a ResponseWriter that knows its caller, and notes what the audit log needs.
type response struct {
	http.ResponseWriter
	server  *Server
	route   route
	caller  httpauth.Caller
	forNode bool // see peerhttp.ForOwnUse
	status  int  // 0 is 200
	request any  // the decoded body
}

func (w *response) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func callerOf(w http.ResponseWriter) httpauth.Caller {
	if w, ok := w.(*response); ok {
		return w.caller
	}
	return httpauth.Caller{}
}

// auditAs sets what the audit log says of a request.
func auditAs(w http.ResponseWriter, request any) {
	if w, ok := w.(*response); ok {
		w.request = request
	}
}

// checked serves a route to callers with its role and its ACLs, and audits what needs an admin.
func (s *Server) checked(to route) http.HandlerFunc {
	guard := s.o.Access
	return func(w http.ResponseWriter, r *http.Request) {
		caller, refused := guard.Admit(r, to.pattern, to.role)
		if refused != nil {
			s.deny(w, r, refused)
			return
		}
		forNode := caller.Via != "" && peerhttp.ForOwnUse(r) // any client can send that header
		out, finished := &response{ResponseWriter: s.whileLoggedIn(w, r, to), server: s, route: to, caller: caller, forNode: forNode}, false
		if to.role == httpauth.Admin && to.pattern != tapPoll {
			if r.Method != http.MethodGet {
				guard.Audit.Record(out.event(to.pattern, true).AsIntent())
			}
			// Deferred, so that a request whose handler panics is recorded too.
			defer func() { guard.Audit.Record(out.event(to.pattern, finished)) }()
		}
		if err := authorize(out, r); err != nil {
			conclude(out, nil, err)
		} else {
			to.handler(out, r)
		}
		finished = true
	}
}

// event leaves out the text of an error, and of a definition, which may hold secrets.
func (w *response) event(route string, finished bool) audit.Event {
	status := cmp.Or(w.status, http.StatusOK)
	if !finished {
		status = http.StatusInternalServerError
	}
	e := audit.Event{
		Type: audit.Change, OK: status == http.StatusOK, Principal: w.caller.Principal, Host: w.caller.Host,
		Listener: httpauth.Listener, Request: route,
	}
	switch request := w.request.(type) {
	case nil:
	case *deploy.Definition:
		e.Resource, e.Detail = "Topology:"+request.Name, request.Digest()
	default:
		text, _ := json.Marshal(request) // it was decoded from JSON
		e.Detail = string(text)
	}
	if via := w.caller.Via; via != "" {
		e.Detail = fmt.Sprintf("via %s %s", via, e.Detail)
	}
	if !e.OK {
		e.Detail = fmt.Sprintf("status %d %s", status, e.Detail)
	}
	return e
}

var (
	httpFailedLogins = desc("sluice_http_failed_logins_total", "Passwords, tokens and certificates that the admin API refused.", "node")
	httpDenials      = desc("sluice_http_denials_total", "Admin API requests whose caller lacked the role or an ACL.", "node")
	auditWritable    = desc("sluice_audit_writable", "0 when the latest write to the audit log failed.", "node")
	auditLines       = desc("sluice_audit_lines_total", "Lines written to the audit log.", "node")
	auditSummarized  = desc("sluice_audit_events_summarized_total", "Repeated or rate-limited events that the audit log only counts.", "node")
	auditLost        = desc("sluice_audit_events_lost_total", "Events that could not be written to the audit log.", "node")
)

func (m meter) access(node string, guard *httpauth.Guard, log *admin.AuditStatus) {
	m.counter(httpFailedLogins, guard.FailedLogins.Load(), node)
	m.counter(httpDenials, guard.Denials.Load(), node)
	if log != nil {
		m.gauge(auditWritable, truth(log.Failure == ""), node)
		m.counter(auditLines, int64(log.Written), node)
		m.counter(auditSummarized, int64(log.Summarized), node)
		m.counter(auditLost, int64(log.Lost), node)
	}
}

var aclDenials = desc("sluice_acl_denials_total", "Checks of Kafka requests and of agents that ACLs denied. Filtering a listing does not count.", "node")

// denials is reported by a node that has ACLs on.
func (m meter) denials(node string, count *int64) {
	if count != nil {
		m.counter(aclDenials, *count, node)
	}
}

// recheckEvery is how long a download goes on without another look at its credentials.
const recheckEvery = time.Second

// rechecking is a ResponseWriter that sends nothing to a caller whose credentials were withdrawn
// while its request waited for records or events, and that breaks off its download.
type rechecking struct {
	http.ResponseWriter
	server  *Server
	request *http.Request

	checked time.Time // zero until the answer begins
	refused bool      // the refusal has taken the place of the handler's answer
}

// whileLoggedIn returns w for a change, whose caller must learn the outcome even if that is a new password.
func (s *Server) whileLoggedIn(w http.ResponseWriter, r *http.Request, to route) http.ResponseWriter {
	if r.Method != http.MethodGet || to.role == httpauth.Open {
		return w
	}
	return &rechecking{ResponseWriter: w, server: s, request: r}
}

// allowed reports whether more of the handler's answer may be sent.
func (w *rechecking) allowed() bool {
	begun := !w.checked.IsZero()
	if w.refused || begun && time.Since(w.checked) < recheckEvery {
		return !w.refused
	}
	w.checked = time.Now()
	refusal := w.server.o.Access.Recheck(w.request)
	if refusal == nil {
		return true
	}
	if begun {
		panic(http.ErrAbortHandler) // the client must not take a part for the whole
	}
	w.refused = true
	clear(w.Header())
	w.server.deny(w.ResponseWriter, w.request, refusal)
	return false
}

func (w *rechecking) WriteHeader(status int) {
	if w.allowed() {
		w.ResponseWriter.WriteHeader(status)
	}
}

func (w *rechecking) Write(b []byte) (int, error) {
	if !w.allowed() {
		return len(b), nil // an error would have a relay abort the refusal
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (w *rechecking) Unwrap() http.ResponseWriter { return w.ResponseWriter }

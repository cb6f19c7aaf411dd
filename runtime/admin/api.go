package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// snapshot is the node's status with what is deployed.
func (s *Server) snapshot() Status {
	st := s.node.Reporter.Status()
	st.Deployed = s.o.Deployments.List()
	st.Addresses = s.Addresses()
	noteNotRunning(&st)
	return st
}

func (s *Server) status(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK, s.snapshot().visible(namesFor(w)))
}

func (s *Server) topologies(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK, s.snapshot().Deployed)
}

// Outcome is the answer to plan, deploy and reload.
type Outcome struct {
	Plan   topologies.Plan    `json:"plan"`
	Faults []topologies.Fault `json:"faults,omitempty"` // warnings and notes
	// Hosts is set for a topology with edge agents, whose rollout goes on after the answer.
	Hosts *HostPlan `json:"hosts,omitempty"`
}

func (s *Server) plan(ctx context.Context, d Definition) (out Outcome, err error) {
	if out.Plan, out.Faults, err = s.o.Deployments.Plan(d); err == nil {
		out.Hosts, err = s.fleet().plan(ctx, d)
	}
	return out, err
}

func (s *Server) deploy(w http.ResponseWriter, r *http.Request) {
	var d Definition
	if !read(w, r, &d) {
		return
	}
	if o, ok := deployOptions(w, r, s.node.Peers); ok {
		plan, faults, err := s.o.Deployments.Apply(r.Context(), d, o)
		conclude(w, Outcome{plan, faults, s.fleet().changed(r)}, err)
	}
}

// named is a request that concerns one thing.
type named struct {
	Name string `json:"name"`
}

func (s *Server) undeploy(ctx context.Context, n named) error {
	return s.o.Deployments.Undeploy(ctx, n.Name)
}

// Sinks is how many instances of a sink are to run.
type Sinks struct {
	Agent     string `json:"agent"`
	Sink      string `json:"sink"`
	Instances int    `json:"instances"`
}

func (s *Server) scaleSink(ctx context.Context, n Sinks) error {
	return s.o.Deployments.ScaleSink(ctx, n.Agent, n.Sink, n.Instances)
}

// Back is the version of a definition to go back to; 0 is the one before.
type Back struct {
	Name    string `json:"name"`
	Version int    `json:"version"`
}

func (s *Server) rollback(w http.ResponseWriter, r *http.Request) {
	var b Back
	if !read(w, r, &b) {
		return
	}
	if o, ok := deployOptions(w, r, s.node.Peers); ok {
		before := statuses(w, r, s.node.Peers)
		back, err := s.o.Deployments.Revert(r.Context(), b.Name, b.Version, o)
		addFiltered(&back, before)
		if hosts := s.fleet().changed(r); hosts != nil {
			back.Rollout = hosts.Version
		}
		conclude(w, back, err)
	}
}

func (s *Server) history(w http.ResponseWriter, r *http.Request) {
	versions, err := s.o.Deployments.History(r.URL.Query().Get("name"))
	conclude(w, versions, err)
}

func (s *Server) reload(ctx context.Context, n named) (Outcome, error) {
	plan, err := s.o.Deployments.Reload(ctx, n.Name)
	return Outcome{Plan: plan}, err
}

func (s *Server) actors(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK, s.node.Actors.ActorTree().visible(namesFor(w)))
}

func (s *Server) actor(w http.ResponseWriter, r *http.Request) {
	path, filter := r.URL.Query().Get("path"), namesFor(w)
	n, err := s.node.Actors.InspectActor(path)
	if filter.HidesActor(path) {
		err = fmt.Errorf("%w: actor %s", ErrNotFound, path)
	}
	conclude(w, n.visible(filter), err)
}

func disturb(do func(path string) error) http.HandlerFunc {
	return command(func(_ context.Context, n named) error { return do(n.Name) })
}

// withBody answers a request with what do makes of its body. finish is conclude, or one that knows the errors of do.
func withBody[Body, Answer any](do func(context.Context, Body) (Answer, error), finish func(http.ResponseWriter, any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var body Body
		if read(w, r, &body) {
			v, err := do(r.Context(), body)
			finish(w, v, err)
		}
	}
}

// command is withBody for a change whose answer is empty.
func command[Body any](do func(context.Context, Body) error) http.HandlerFunc {
	return withBody(func(ctx context.Context, body Body) (struct{}, error) { return struct{}{}, do(ctx, body) }, conclude)
}

// read takes the request's body, exactly one JSON value of v's form, if the caller has the ACLs for it.
func read(w http.ResponseWriter, r *http.Request, v any) bool {
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	err := d.Decode(v)
	if err == nil {
		if _, more := d.Token(); more != io.EOF {
			err = errors.New("unexpected data after the JSON value")
		}
	}
	if err != nil {
		refuseBody(w, err)
		return false
	}
	// Before auditAs: only the handler knows which parts of v the audit log must not have.
	if err := authorize(w, v); err != nil {
		conclude(w, nil, err)
		return false
	}
	auditAs(w, v)
	return true
}

func refuseBody(w http.ResponseWriter, err error) {
	status := http.StatusBadRequest
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		status = http.StatusRequestEntityTooLarge
	}
	refuse(w, status, fmt.Errorf("request body: %w", err))
}

func answer(w http.ResponseWriter, code int, v any) {
	text, err := json.Marshal(withBrokerIDs(w, v))
	if _, refusal := v.(Problem); err == nil && !refusal { // it names what the caller has asked for
		text, err = namesFor(w).JSON(text)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	limitWrite(w)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	w.Write(append(text, '\n'))
}

// Problem is the body of every answer that is an error.
type Problem struct {
	Error string `json:"error"`
	// Kind names the errors that a client tells apart.
	Kind   string             `json:"kind,omitempty"`
	Faults []topologies.Fault `json:"faults,omitempty"`
}

// problems pairs errors with their HTTP status and their name in a Problem.
var problems = []struct {
	err  error
	kind string
	code int
}{
	{ErrNotFound, "not-found", http.StatusNotFound},
	{ErrUnauthenticated, "unauthenticated", http.StatusUnauthorized},
	{ErrForbidden, "forbidden", http.StatusForbidden},
	{ErrNoChaos, "no-chaos", http.StatusForbidden},
	{ErrBadConfig, "bad-config", http.StatusUnprocessableEntity},
	{deploy.ErrConflict, "conflict", http.StatusConflict},
	{ErrDraining, "draining", http.StatusServiceUnavailable},
	{ErrStarting, "starting", http.StatusServiceUnavailable},
	{ErrNodeUnreachable, "node-unreachable", http.StatusBadGateway},
}

func conclude(w http.ResponseWriter, v any, err error) {
	if err == nil {
		answer(w, http.StatusOK, v)
		return
	}
	code := http.StatusInternalServerError
	for _, p := range problems {
		if errors.Is(err, p.err) {
			code = p.code
		}
	}
	refuse(w, code, err)
}

func refuse(w http.ResponseWriter, code int, err error) {
	p := Problem{Error: err.Error()}
	for _, known := range problems {
		if errors.Is(err, known.err) {
			p.Kind = known.kind
		}
	}
	var bad *ConfigError
	if errors.As(err, &bad) {
		p.Error, p.Faults = bad.Why, bad.Faults
	}
	p.Error = topologies.Redact(p.Error)
	answer(w, code, p)
}

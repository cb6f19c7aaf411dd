package adminserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// snapshot is the node's status with what is deployed.
func (s *Server) snapshot() admin.Status {
	st := s.o.Reporter.Status()
	st.Deployed = s.o.Deployments.List()
	st.Addresses = s.Addresses()
	noteNotRunning(&st)
	return st
}

func (s *Server) status(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK, visibleStatus(s.snapshot(), namesFor(w)))
}

func (s *Server) topologies(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK, s.snapshot().Deployed)
}

func (s *Server) plan(ctx context.Context, d deploy.Definition) (out admin.Outcome, err error) {
	if out.Plan, out.Faults, err = s.o.Deployments.Plan(d); err == nil {
		out.Hosts, err = s.fleet().plan(ctx, d)
	}
	return out, err
}

func (s *Server) deploy(w http.ResponseWriter, r *http.Request) {
	var d deploy.Definition
	if !read(w, r, &d) {
		return
	}
	if o, ok := deployOptions(w, r, s.o.Peers); ok {
		plan, faults, err := s.o.Deployments.Apply(r.Context(), d, o)
		conclude(w, admin.Outcome{Plan: plan, Faults: faults, Hosts: s.fleet().changed(r)}, err)
	}
}

func (s *Server) undeploy(ctx context.Context, n admin.Named) error {
	return s.o.Deployments.Undeploy(ctx, n.Name)
}

func (s *Server) scaleSink(ctx context.Context, n admin.Sinks) error {
	return s.o.Deployments.ScaleSink(ctx, n.Agent, n.Sink, n.Instances)
}

func (s *Server) rollback(w http.ResponseWriter, r *http.Request) {
	var b admin.Back
	if !read(w, r, &b) {
		return
	}
	if o, ok := deployOptions(w, r, s.o.Peers); ok {
		before := statuses(w, r, s.o.Peers)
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

func (s *Server) reload(ctx context.Context, n admin.Named) (admin.Outcome, error) {
	plan, err := s.o.Deployments.Reload(ctx, n.Name)
	return admin.Outcome{Plan: plan}, err
}

func (s *Server) actors(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK, visibleActors(s.o.Actors.ActorTree(), namesFor(w)))
}

func (s *Server) actor(w http.ResponseWriter, r *http.Request) {
	path, filter := r.URL.Query().Get("path"), namesFor(w)
	n, err := s.o.Actors.InspectActor(path)
	if filter.HidesActor(path) {
		err = fmt.Errorf("%w: actor %s", admin.ErrNotFound, path)
	}
	conclude(w, visibleActors(n, filter), err)
}

func disturb(do func(path string) error) http.HandlerFunc {
	return command(func(_ context.Context, n admin.Named) error { return do(n.Name) })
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
	if _, refusal := v.(admin.Problem); err == nil && !refusal { // it names what the caller has asked for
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

func conclude(w http.ResponseWriter, v any, err error) {
	if err == nil {
		answer(w, http.StatusOK, v)
		return
	}
	refuse(w, admin.HTTPStatus(err), err)
}

func refuse(w http.ResponseWriter, code int, err error) { answer(w, code, admin.NewProblem(err)) }

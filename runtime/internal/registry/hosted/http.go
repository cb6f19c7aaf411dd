package hosted

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/runtime/internal/registry"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// The requests that only other nodes can make.
const (
	readPath  = "/internal/registry/read"
	writePath = "/internal/registry/write"
)

// answerTimeout is how long a client may take to read an answer.
const answerTimeout = time.Minute

// Handler serves the REST API on a listener of the node's httpauth.Guard, under the host names that knows accepts.
func (r *Registry) Handler(knows func(host string) bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		var body []byte
		caller, err := r.admit(w, q, knows)
		if err == nil {
			if body, err = io.ReadAll(http.MaxBytesReader(w, q.Body, registry.MaxBodyBytes)); err != nil {
				err = registry.Refuse(http.StatusRequestEntityTooLarge, "Cannot read the body, which may have %d MiB: %v", registry.MaxBodyBytes>>20, err)
			}
		}
		if err == nil {
			body, err = r.do(q.Context(), caller, registry.Request{Method: q.Method, URI: q.URL.RequestURI(), Body: body})
		}
		answer(w, body, err)
	})
}

func (r *Registry) admit(w http.ResponseWriter, q *http.Request, knows func(string) bool) (caller httpauth.Caller, _ error) {
	if q.Header.Get("Origin") != "" {
		return caller, registry.Refuse(http.StatusForbidden, "Requests from web pages are refused")
	}
	if !httpauth.RemoteTLS(q) && !knows(q.Host) {
		return caller, registry.Refuse(http.StatusForbidden, "Host %q is not one this node answers to; add it with --http-hosts", q.Host)
	}
	guard := r.o.Access
	caller, refused := guard.Identify(q)
	if refused == nil && (!guard.Required || caller.Principal != security.Anonymous || guard.TLS == nil && r.o.Kafka.ServesAnonymous(caller.Host)) {
		return caller, nil
	}
	w.Header()["Www-Authenticate"] = guard.Challenges()
	if refused != nil {
		return caller, registry.Refuse(refused.Status, "%v", refused)
	}
	return caller, registry.Refuse(http.StatusUnauthorized, "Log in as a user of the cluster: with a password, a token or a client certificate")
}

func answer(w http.ResponseWriter, body []byte, err error) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(answerTimeout)) // Write reports a closed connection
	w.Header().Set("Content-Type", schema.ContentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if err != nil {
		refusal, ok := errors.AsType[*schema.Error](err)
		if !ok {
			refusal = &schema.Error{Code: registry.Unavailable, Message: "The schema registry's leader is unavailable, try again: " + err.Error()}
		}
		w.WriteHeader(refusal.Status())
		body, _ = json.Marshal(refusal) // a number and a string
	}
	_, _ = w.Write(body) // only a client that has gone fails it
}

// ForPeers answers other nodes' requests to the leader, and passes the rest on. It works on nil.
func (r *Registry) ForPeers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if r == nil || q.URL.Path != readPath && q.URL.Path != writePath {
			next.ServeHTTP(w, q)
			return
		}
		body, err := r.servePeer(q)
		answer(w, body, err)
	})
}

func (r *Registry) servePeer(q *http.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(q.Context(), requestTimeout)
	defer cancel()
	var sent struct {
		position
		registry.Request
	}
	if err := json.NewDecoder(q.Body).Decode(&sent); err != nil {
		return nil, err
	}
	if q.URL.Path == writePath {
		caller, _ := httpauth.ForwardedCaller(q)
		return r.writer.submit(ctx, sent.Request, r.authorize(caller))
	}
	p, err := r.topic.readHere(ctx, sent.position)
	if err != nil {
		return nil, err
	}
	return json.Marshal(p)
}

// listener is the registry's name in the audit log.
const listener = "registry"

var operations = map[registry.Access]acl.Operation{
	registry.List: acl.Describe, registry.Read: acl.Describe, registry.Write: acl.Write, registry.Delete: acl.Delete, registry.Configure: acl.AlterConfigs,
}

// ResourceOf maps a subject to its topic, so that a client's ACLs cover its schemas.
func ResourceOf(subject string) acl.Resource {
	if _, name := schema.SplitSubject(subject); name == "" {
		return acl.Resource{Type: acl.Cluster, Name: acl.ClusterName}
	}
	name, ok := strings.CutSuffix(subject, "-value")
	if !ok {
		name = strings.TrimSuffix(subject, "-key")
	}
	return acl.Resource{Type: acl.Topic, Name: name}
}

// authorize applies the ACLs to a caller, unless it can read the data directory anyway.
func (r *Registry) authorize(c httpauth.Caller) func(registry.Access, string) error {
	owner := c.Role == httpauth.Admin && (c.Principal == Node.Principal || strings.HasPrefix(string(c.Principal), "Unix:"))
	return func(access registry.Access, subject string) error {
		op, resource := operations[access], ResourceOf(subject)
		if owner || r.o.Authorizer.Allowed(acl.Client{Principal: c.Principal, Host: c.Host}, op, resource) {
			return nil
		}
		if access != registry.List {
			r.o.Access.Denials.Add(1)
			r.o.Access.Audit.Record(audit.Event{
				Type: audit.Denial, Principal: c.Principal, Host: c.Host, Listener: listener,
				Operation: acl.Title(op), Resource: resource.String(), Detail: "subject " + subject,
			})
		}
		return registry.Refuse(registry.Forbidden, "%s needs an ACL for %s on %s", c.Principal, acl.Title(op), resource)
	}
}

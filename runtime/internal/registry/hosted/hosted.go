// Package hosted runs the schema registry on a node: a copy of its state, the writer on the
// topic's leader, and the requests between them. See docs/internals/registry.md.
package hosted

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/registry"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

const (
	// requestTimeout outlasts an election.
	requestTimeout = 8 * time.Second
	// servingMax bounds the requests that parse or list schemas at once.
	servingMax = 4
)

var retries = backoff.Policy{Min: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// Options connect a Registry to its node.
type Options struct {
	// Enabled is --registry. Without it the node reads the topic once other nodes have written to it, and writes only for other nodes.
	Enabled bool
	// Outside, unless nil, is what Client returns.
	Outside    *schema.Client
	Broker     func() *broker.Broker // nil until the node has one
	Kafka      *localclient.Factory  // nil if it never will
	Peers      *peerhttp.Network
	Store      *persistence.Store
	Tree       *supervise.Tree
	Authorizer *acl.Authorizer
	Access     *httpauth.Guard
	Log        *slog.Logger
}

// Registry is a node's part of the schema registry.
type Registry struct {
	o       *Options
	topic   topic
	replica *replica
	writer  *writer
	serving task.Semaphore
}

// New returns a Registry that has read nothing yet.
func New(o Options) *Registry {
	r := &Registry{o: &o, topic: topic{&o}, serving: make(task.Semaphore, servingMax)}
	r.replica = newReplica(r.topic)
	r.writer = newWriter(r.topic, r.replica)
	return r
}

// Start starts the actor, and returns what stops it.
func (r *Registry) Start() (stop func()) {
	if r.o.Enabled {
		r.writer.start()
	}
	return r.writer.stop
}

// Node is the caller of what the node does by itself.
var Node = httpauth.Caller{Principal: peerhttp.AsNode.Principal, Role: httpauth.Admin}

// IsOutside reports whether Client reaches another registry than the cluster's. It works on nil.
func (r *Registry) IsOutside() bool { return r != nil && r.o.Outside != nil }

// Client returns a client of the registry that the node decodes with. It works on nil.
func (r *Registry) Client(caller httpauth.Caller) *schema.Client {
	if r.IsOutside() {
		return r.o.Outside
	}
	return &schema.Client{Send: func(ctx context.Context, method, path string, body []byte) ([]byte, error) {
		if r == nil || !r.o.Enabled && !r.topic.ours() {
			return nil, schema.ErrNoRegistry
		}
		answer, err := r.do(ctx, caller, registry.Request{Method: method, URI: path, Body: body})
		// A link may bring records before their schemas. Those must not become dead letters.
		if errors.Is(err, schema.ErrNotFound) && strings.HasPrefix(path, "/schemas/") && !r.replica.complete.Load() {
			err = fmt.Errorf("%w: topic %s is missing or a mirror, and %w", schema.ErrUnavailable, registry.Topic, schema.ErrIncomplete)
		}
		return answer, err
	}}
}

// relayable are the paths that a Decoder asks for. No answer has more than one schema.
var relayable = regexp.MustCompile(`^/(schemas/(ids|guids)/|subjects/[^/]+/versions[/?]|contexts$)`)

// Relay gets a path for a Kafka client or an edge host. It never asks an outside registry, which the cluster's ACLs do not cover.
func (r *Registry) Relay(ctx context.Context, principal, host, path string) (answer schema.Relayed) {
	if r.o.Outside != nil || !r.o.Enabled && !r.topic.ours() || !relayable.MatchString(path) {
		return answer
	}
	body, err := r.do(ctx, httpauth.Caller{Principal: security.Principal(principal), Host: host}, registry.Request{Method: http.MethodGet, URI: path})
	refusal, _ := errors.AsType[*schema.Error](err) // do returns no other
	return schema.Relayed{Body: body, Refusal: refusal, Incomplete: errors.Is(err, schema.ErrNotFound) && !r.replica.complete.Load()}
}

// do answers a request, and audits it if it would change something.
func (r *Registry) do(ctx context.Context, caller httpauth.Caller, q registry.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for attempt, changing := 0, false; ; attempt++ {
		result, err := r.read(ctx, caller, q)
		retry := true
		if len(result.Records) > 0 && err == nil {
			if !changing {
				r.o.Access.Audit.Record(changeEvent(caller, q, result.Subject).AsIntent())
			}
			changing = true
			result.Body, err = r.write(ctx, caller, q)
			retry = q.Method != http.MethodDelete // a second one of "latest" would delete another version
		}
		_, answered := errors.AsType[*schema.Error](err)
		if err != nil && !answered {
			err = registry.Refuse(registry.Unavailable, "The schema registry is unavailable, try again: %v", err)
		}
		if retry && errors.Is(err, schema.ErrUnavailable) && retries.Wait(ctx, attempt) == nil {
			continue
		}
		if changing {
			change := changeEvent(caller, q, result.Subject)
			change.OK, change.Detail = err == nil, outcome(result.Body, err)
			r.o.Access.Audit.Record(change)
		}
		return result.Body, err
	}
}

func changeEvent(caller httpauth.Caller, q registry.Request, subject string) audit.Event {
	return audit.Event{
		Type: audit.Change, Principal: caller.Principal, Host: caller.Host, Listener: listener,
		Request: q.Method + " " + q.URI, Resource: "Subject:" + subject,
	}
}

// outcome leaves out the schema and its metadata, which may be sensitive.
func outcome(answer []byte, err error) string {
	var v schema.Version
	if refusal, ok := errors.AsType[*schema.Error](err); ok {
		return fmt.Sprint("error ", refusal.Code)
	}
	if json.Unmarshal(answer, &v) == nil && v.ID != 0 {
		return fmt.Sprintf("version %d, id %d", v.Version, v.ID)
	}
	return string(answer)
}

// read serves q from this node's copy, after catching up. Without a leader the copy still
// gives what it has, but it never says that something does not exist.
func (r *Registry) read(ctx context.Context, caller httpauth.Caller, q registry.Request) (registry.Result, error) {
	state, behind := r.replica.sync(ctx)
	if state == nil {
		return registry.Result{}, behind
	}
	if path, _, _ := strings.Cut(q.URI, "?"); q.Method == http.MethodPost || strings.HasSuffix(strings.TrimRight(path, "/"), "/schemas") || strings.Contains(q.URI, "format=") {
		if r.serving.Acquire(ctx) != nil {
			return registry.Result{}, errors.New("it is busy")
		}
		defer r.serving.Release()
	}
	result, err := state.Serve(q, r.authorize(caller))
	refusal, _ := errors.AsType[*schema.Error](err)
	final := refusal != nil && (refusal.Code == refusal.Status() || refusal.Code == registry.Forbidden)
	// Validation refuses a record whose subject is missing from such a list.
	validating := strings.HasPrefix(q.URI, "/schemas/ids/") && strings.Contains(q.URI, "/subjects")
	if behind != nil && !final && (err != nil || len(result.Records) > 0 || validating || strings.Contains(q.URI, "/compatibility/")) {
		return result, behind
	}
	return result, err
}

// write has the leader decide q again, on its state.
func (r *Registry) write(ctx context.Context, caller httpauth.Caller, q registry.Request) ([]byte, error) {
	if !r.o.Enabled {
		return nil, registry.Refuse(registry.NotPermitted, "This node only reads the topic %s; start it with --registry, or with --schema-registry URL", registry.Topic)
	}
	if err := r.topic.create(ctx); err != nil {
		return nil, err
	}
	if _, err := r.topic.led(); err == nil {
		return r.writer.submit(ctx, q, r.authorize(caller))
	}
	return r.topic.askLeader(ctx, caller, writePath, q)
}

// Problem is why the registry is at risk or incomplete, or "".
func (r *Registry) Problem() string {
	if !r.o.Enabled {
		return ""
	}
	if is := r.topic.metadata(); is != nil && is.ReplicationFactor() < r.topic.leastReplicas() {
		return fmt.Sprintf("topic %s has %d replicas, so the loss of a node can lose all schemas; raise that with sluice scale", is.Name, is.ReplicationFactor())
	}
	return r.replica.last.Load().skipped
}

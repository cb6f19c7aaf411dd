package adminserver

import (
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/agenttopics"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/denial"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// ACLs are declared in the needs column of a route, and route_acls.go has the declarations.
// A need is enforced when its subject, which names the resources, is known: the *http.Request
// before the handler runs, a pointer to the body when it is read, or a plan before it is used.

// need is one ACL requirement of a route.
type need struct {
	op   acl.Operation
	on   acl.ResourceType
	like string // the Kafka request that does the same; "" if there is none
	note string // for the reference: when it applies, if not always
	// clusterSuffices says that op on the cluster stands for op on each resource.
	clusterSuffices bool
	// subject is the type that names takes. Both are nil for a need that the handler meets by
	// calling Kafka or the registry as the caller, or by showing only Server.visibleState.
	subject reflect.Type
	names   func(s *Server, subject any) []string
}

// needs are enforced in order. A route without any is refused.
type needs []need

// every, as a name, stands for all resources of a type, present and future.
const every = agenttopics.Any

// on needs op on each of the resources that names finds in a subject.
func on[Subject any](op acl.Operation, kind acl.ResourceType, like string, names func(*Server, Subject) []string) need {
	return need{op: op, on: kind, like: like, subject: reflect.TypeFor[Subject](), names: func(s *Server, subject any) []string {
		return names(s, subject.(Subject))
	}}
}

func onCluster(op acl.Operation, like string) need {
	return on(op, acl.Cluster, like, func(*Server, *http.Request) []string { return []string{acl.ClusterName} })
}

func onClusterIf[Body any](op acl.Operation, like string, applies func(*Body) bool) need {
	return on(op, acl.Cluster, like, func(_ *Server, body *Body) []string { return nameIf(applies(body), acl.ClusterName) })
}

func onEvery(op acl.Operation, kind acl.ResourceType, like string) need {
	return on(op, kind, like, func(*Server, *http.Request) []string { return []string{every} }).noted("on all")
}

func onParameter(op acl.Operation, kind acl.ResourceType, like, parameter string) need {
	return on(op, kind, like, func(_ *Server, r *http.Request) []string { return []string{r.URL.Query().Get(parameter)} })
}

// byHandler declares what the handler sees to.
func byHandler(op acl.Operation, kind acl.ResourceType, like string) need {
	return need{op: op, on: kind, like: like}
}

func nameIf(applies bool, names ...string) []string {
	if !applies {
		return nil
	}
	return names
}

func (n need) noted(note string) need {
	n.note = note
	return n
}

func (n need) orOnCluster() need {
	n.clusterSuffices = true
	return n
}

// permissions are what the ACLs let the caller of a request do.
type permissions struct {
	acls    *acl.Authorizer // nil if none apply
	client  acl.Client
	refused error // why Kafka's listeners would not serve the caller at all
}

func (s *Server) permissionsOf(c httpauth.Caller) permissions {
	if s.o.Authorizer == nil || s.o.Kafka == nil || c.Principal == peerhttp.AsNode.Principal {
		return permissions{}
	}
	client := acl.Client{Principal: c.Principal, Host: c.Host}
	id, err := s.o.Kafka.Identify(c)
	if err == nil && (id.Node || s.o.Authorizer.IsSuperUser(c.Principal)) {
		return permissions{}
	}
	return permissions{s.o.Authorizer, client, err}
}

// may leaves no trace: it is for filtering, and for the first of two alternatives.
func (p permissions) may(op acl.Operation, kind acl.ResourceType, name string) bool {
	if name == every {
		return p.refused == nil && p.acls.AllowedAll(p.client, op, kind)
	}
	return p.refused == nil && p.acls.Allowed(p.client, op, acl.Resource{Type: kind, Name: name})
}

// authorize enforces those needs of w's route that are about the type of subject.
func authorize(w http.ResponseWriter, subject any) error {
	if w, ok := w.(*response); ok {
		return w.server.enforce(w.route, w.caller, subject)
	}
	return nil // a route for nodes only
}

func (s *Server) enforce(to route, caller httpauth.Caller, subject any) error {
	if len(to.needs) == 0 {
		return fmt.Errorf("%s declares no ACLs", to.pattern)
	}
	p := s.permissionsOf(caller)
	if p.acls == nil {
		return nil
	}
	for _, n := range to.needs {
		if n.subject != reflect.TypeOf(subject) || n.clusterSuffices && p.may(n.op, acl.Cluster, acl.ClusterName) {
			continue
		}
		names := n.names(s, subject)
		if at := slices.IndexFunc(names, func(name string) bool { return !p.may(n.op, n.on, name) }); at >= 0 {
			return s.denyACL(to, p, n.op, acl.Resource{Type: n.on, Name: fmt.Sprintf("%.250s", names[at])})
		}
	}
	return nil
}

// denyACL records a denial, and returns its error.
func (s *Server) denyACL(to route, p permissions, op acl.Operation, r acl.Resource) error {
	if p.acls.Decide(p.client, op, r).Reason == acl.NotReady {
		return admin.ErrStarting
	}
	s.o.Access.Denials.Add(1)
	s.o.Access.Audit.Record(audit.Event{
		Type: audit.Denial, Principal: p.client.Principal, Host: p.client.Host, Listener: httpauth.Listener,
		Request: to.pattern, Operation: acl.Title(op), Resource: r.String(),
	})
	if p.refused != nil {
		return admin.NewError(p.refused.Error(), admin.ErrForbidden)
	}
	text := denial.Missing{Principal: p.client.Principal, Operation: op, Resource: r}.Error()
	if r.Name == every {
		text += "; a deny ACL on any of them also forbids this"
	}
	return admin.NewError(text, admin.ErrForbidden)
}

// concludeAuthorized is conclude for an answer that is the subject of a need.
func concludeAuthorized(w http.ResponseWriter, v any, err error) {
	if err == nil {
		err = authorize(w, v)
	}
	conclude(w, v, err)
}

// These functions name the topics whose records a tap or a dead letter would show. For a
// request that its handler is going to refuse they name none.

// runningAgent finds an agent of this node.
func (s *Server) runningAgent(name string) (a agenttopics.Agent, runs bool) {
	if s.o.Agent == nil {
		return a, false
	}
	running, runs := s.o.Agent(name)
	if !runs {
		return a, false
	}
	a.Agent, a.OwnCluster = running.Components.Definition(), s.o.Reporter.Details().OwnCluster
	for _, t := range s.image().Topics() {
		a.Topics = append(a.Topics, t.Name)
	}
	return a, true
}

func (s *Server) topicsOfNewTap(q *tap.Request) []string { return s.topicsOfComponent(q.Component) }

// topicsOfOpenTap is asked at each poll, so that a change of ACLs applies to open taps too.
func (s *Server) topicsOfOpenTap(r *http.Request) []string {
	if path, open := s.o.Taps.Tapped(r.URL.Query().Get("id")); open {
		return s.topicsOfComponent(path)
	}
	return nil
}

func (s *Server) topicsOfComponent(name string) []string {
	found, err := tap.Find(s.o.Taps.Components(), name)
	if err != nil {
		return nil
	}
	if a, runs := s.runningAgent(found[0].Agent); runs {
		return a.From(found[0].Category, found[0].Name)
	}
	return nil
}

// topicsOfLetters cannot tell where the letters of an agent that has left the node came from.
func (s *Server) topicsOfLetters(queue string) []string {
	agent, category, component, exists := s.ownerOfQueue(queue)
	if a, runs := s.runningAgent(agent); runs {
		return a.From(category, component)
	}
	return nameIf(exists, every)
}

func (s *Server) topicsOfEdit(q *admin.DeadLetterEdit) []string {
	agent, category, component, exists := s.ownerOfQueue(q.Queue)
	if a, runs := s.runningAgent(agent); runs {
		return a.To(category, component, q.SetHeaders)
	}
	return nameIf(exists, every)
}

func (s *Server) ownerOfQueue(queue string) (agent string, category kinds.Category, component string, exists bool) {
	service := s.o.DeadLetters
	if service == nil {
		return "", "", "", false
	}
	name, exists := service.Lookup(queue)
	if name.Source {
		return name.Agent, kinds.Source, name.Component, exists
	}
	return name.Agent, kinds.Sink, name.Component, exists
}

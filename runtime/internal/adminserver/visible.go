package adminserver

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/names"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// verbatim are the reader's routes that answer with what users have stored, which must not be
// altered. Their ACLs cover all of it. Every other answer to a GET is filtered, also of a new route.
var verbatim = []string{
	"GET /api/v1/records", "GET /api/v1/record", "GET /api/v1/schemas", "GET /api/v1/schema", "GET /api/v1/topic/configs",
	"GET /api/v1/users", "GET /api/v1/acls", "GET /api/v1/acl/check", "GET /api/v1/topology/examples",
}

// namesFor returns what hides names from the caller of w, or nil if nothing is hidden. An admin's
// routes hide none: they serve topologies and logs, and ACLs do not confine an admin.
func namesFor(w http.ResponseWriter) *names.Filter {
	to, ok := w.(*response)
	if !ok || to.forNode || to.route.role == httpauth.Admin || !strings.HasPrefix(to.route.pattern, http.MethodGet) || slices.Contains(verbatim, to.route.pattern) {
		return nil
	}
	p := to.server.permissionsOf(to.caller)
	if p.acls == nil {
		return nil
	}
	image := to.server.image()
	describes := func(kind acl.ResourceType) func(string) bool {
		return func(name string) bool { return p.may(acl.Describe, kind, name) }
	}
	return &names.Filter{
		Topic: describes(acl.Topic), Group: describes(acl.Group), TransactionalID: describes(acl.TransactionalID),
		ListsGroups: p.may(acl.Describe, acl.Cluster, acl.ClusterName),
		Exists: func(topic string) bool {
			_, exists := image.Topic(topic)
			return exists
		},
	}
}

// visibleStatus returns s without the topics and groups that f hides.
func visibleStatus(s admin.Status, f *names.Filter) admin.Status {
	if f == nil || s.Kafka == nil {
		return s
	}
	k := *s.Kafka
	k.Topics = slices.DeleteFunc(slices.Clone(k.Topics), func(t admin.TopicStatus) bool { return !f.Topic(t.Name) })
	k.UnreadyGroups = slices.DeleteFunc(slices.Clone(k.UnreadyGroups), func(g admin.UnreadyGroup) bool { return !f.Group(g.Group) })
	s.Kafka = &k
	return s
}

// visibleActors returns a without the actors of the topics that f hides.
func visibleActors(a admin.ActorNode, f *names.Filter) admin.ActorNode {
	if f == nil {
		return a
	}
	a.Reason, a.Failure = f.Text(a.Reason), f.Text(a.Failure)
	all := a.Children
	a.Children = nil
	for _, child := range all {
		if !f.HidesActor(child.Path) {
			a.Children = append(a.Children, visibleActors(child, f))
		}
	}
	return a
}

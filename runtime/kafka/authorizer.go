package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/denial"
)

// authorizer decides what the clients of one listener may do, and records what it denies.
// The checks in access*.go say what to ask it for each API.
type authorizer struct {
	acls     *acl.Authorizer // nil allows everything
	denials  *denial.Recorder
	listener string
	cluster  *clusterView
	// toCreate are the topics that a Metadata request would create.
	toCreate func(req *kmsg.MetadataRequest, version int16) []string
}

// authorize reports whether anything is left for the handler. If not, r is answered.
func (a *authorizer) authorize(r *request) bool {
	if a.acls == nil {
		return true
	}
	if len(r.api.needs) == 0 {
		r.refuse(fmt.Errorf("%s declares no ACL check", r.api.name))
		return false
	}
	for i := range r.api.needs {
		c := &r.api.needs[i]
		if resp := c.enforce(r, c.op); resp != nil {
			r.answer(resp)
			return false
		}
	}
	return true
}

func (c *client) aclClient() acl.Client {
	return acl.Client{Principal: security.Principal(c.principal), Host: c.host}
}

// may reports whether c may do op on a resource.
func (a *authorizer) may(c *client, op acl.Operation, on acl.ResourceType, name string) bool {
	if id := c.inProcess; id != nil && (id.Node || name != "" && (on == acl.Topic && name == id.Topic || on == acl.Group && name == id.Group)) {
		return true
	}
	return a.acls.Allowed(c.aclClient(), op, acl.Resource{Type: on, Name: name})
}

// deny records that c's request was denied, and returns the error code.
func (a *authorizer) deny(c *client, request string, op acl.Operation, on acl.ResourceType, name string) int16 {
	a.denials.Record(denial.Denial{
		Client: c.aclClient(), InProcess: c.inProcess, Listener: a.listener, Request: request,
		Operation: op, Resource: acl.Resource{Type: on, Name: name},
	})
	switch on {
	case acl.Topic:
		return kerr.TopicAuthorizationFailed.Code
	case acl.Group:
		return kerr.GroupAuthorizationFailed.Code
	case acl.TransactionalID:
		return kerr.TransactionalIDAuthorizationFailed.Code
	case acl.User:
		return kerr.DelegationTokenAuthorizationFailed.Code
	}
	return kerr.ClusterAuthorizationFailed.Code
}

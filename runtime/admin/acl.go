package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/admin/internal/access"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// ACLQuery is a request to decide, with Kafka's names: READ, TOPIC.
type ACLQuery struct{ Principal, Host, Operation, Type, Name string }

// ACLDecision is how a node decides an ACLQuery.
type ACLDecision struct {
	Allowed bool `json:"allowed"`
	// Reason is acl, super-user, no-matching-acl, no-acl-on-resource or no-authorizer.
	Reason string `json:"reason"`
	ACL    *ACL   `json:"acl,omitempty"` // the one that decides
}

// ACL is one rule, with Kafka's names.
type ACL = access.ACL

func (s *Server) checkACL(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	op, badOp := kmsg.ParseACLOperation(q.Get("operation"))
	typ, badType := kmsg.ParseACLResourceType(q.Get("type"))
	if badOp != nil || badType != nil || q.Get("principal") == "" || q.Get("name") == "" {
		refuse(w, http.StatusBadRequest, errors.New("want principal, operation, type and name, as in principal=User:alice&operation=READ&type=TOPIC&name=orders"))
		return
	}
	client := acl.Client{Principal: security.Principal(q.Get("principal")), Host: q.Get("host")}
	d := s.o.Authorizer.Decide(client, op, acl.Resource{Type: typ, Name: q.Get("name")})
	if d.Reason == acl.NotReady {
		conclude(w, nil, ErrStarting)
		return
	}
	decision := ACLDecision{Allowed: d.Allowed, Reason: string(d.Reason)}
	if a := d.Rule; a != nil {
		decision.ACL = &ACL{
			Type: a.Type.String(), Name: a.Name, Pattern: a.Pattern.String(), Principal: a.Principal, Host: a.Host,
			Operation: a.Operation.String(), Permission: a.Permission.String(),
		}
	}
	answer(w, http.StatusOK, decision)
}

// CheckACL asks how the node would decide a request.
func (c *Client) CheckACL(ctx context.Context, q ACLQuery) (ACLDecision, error) {
	query := url.Values{"principal": {q.Principal}, "host": {q.Host}, "operation": {q.Operation}, "type": {q.Type}, "name": {q.Name}}
	return get[ACLDecision](ctx, c, "/api/v1/acl/check?"+query.Encode())
}

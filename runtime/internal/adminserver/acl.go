package adminserver

import (
	"errors"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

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
		conclude(w, nil, admin.ErrStarting)
		return
	}
	decision := admin.ACLDecision{Allowed: d.Allowed, Reason: string(d.Reason)}
	if a := d.Rule; a != nil {
		decision.ACL = &admin.ACL{
			Type: a.Type.String(), Name: a.Name, Pattern: a.Pattern.String(), Principal: a.Principal, Host: a.Host,
			Operation: a.Operation.String(), Permission: a.Permission.String(),
		}
	}
	answer(w, http.StatusOK, decision)
}

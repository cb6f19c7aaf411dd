package adminserver

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/access"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// accessAPI has the handlers for users, ACLs and the audit log.
type accessAPI struct {
	*Server
	log *access.AuditReader
}

func (s *Server) accessRoutes() []route {
	a := accessAPI{s, access.NewAuditReader(s.o.Access.Audit)}
	userQuery := func(v url.Values) (paging.Query, error) { return paging.Parse[access.User](v, nil) }
	aclQuery := func(v url.Values) (paging.Query, error) { return paging.Parse(v, access.ACLOrders) }
	return []route{
		{"GET /api/v1/users", httpauth.Reader, toListUsers, withQuery(userQuery, a.users)},
		{"POST /api/v1/user/create", httpauth.Admin, toAlterUsers, kafkaChange(s, access.CreateUser)},
		{"POST /api/v1/user/password", httpauth.Admin, toAlterUsers, kafkaChange(s, access.ChangePassword)},
		{"POST /api/v1/user/delete", httpauth.Admin, toAlterUsers, kafkaChange(s, func(ctx context.Context, c *kgo.Client, n admin.Named) error {
			return access.DeleteUser(ctx, c, n.Name)
		})},
		{"GET /api/v1/acls", httpauth.Reader, toListACLs, withQuery(aclQuery, a.acls)},
		{"POST /api/v1/acl/create", httpauth.Admin, toCreateACL, kafkaChange(s, access.CreateACL)},
		{"POST /api/v1/acl/delete", httpauth.Admin, toDeleteACL, kafkaChange(s, access.DeleteACL)},
		{access.AuditRoute, httpauth.Admin, noACL, withQuery(access.ParseAuditQuery, a.audit)},
		{access.AuditRoute + "/verify", httpauth.Admin, noACL, a.verifyAudit},
	}
}

func (a accessAPI) users(w http.ResponseWriter, r *http.Request, q paging.Query) {
	roles := access.Roles{HTTP: a.o.Access.Roles, SuperUser: a.o.Authorizer.IsSuperUser}
	a.withKafka(w, func(c *kgo.Client) (any, error) {
		page, err := access.Users(r.Context(), c, roles, q)
		return access.UserList{Page: page, LoginRequired: a.o.Access.Required}, err
	})
}

func (a accessAPI) acls(w http.ResponseWriter, r *http.Request, q paging.Query) {
	a.withKafka(w, func(c *kgo.Client) (any, error) {
		return access.ACLs(r.Context(), c, q, r.URL.Query().Get("type"))
	})
}

func (a accessAPI) audit(w http.ResponseWriter, r *http.Request, q audit.Query) {
	page, err := a.log.Search(r.Context(), q)
	if errors.Is(err, audit.ErrCursor) {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	for _, m := range a.o.Peers.Members() {
		if page.Nodes = append(page.Nodes, m.Name); m.Self {
			page.Node = m.Name
		}
	}
	conclude(w, page, err)
}

func (a accessAPI) verifyAudit(w http.ResponseWriter, r *http.Request) {
	chain, err := a.log.Verify(r.Context())
	if errors.Is(err, access.ErrNoAuditFile) {
		err = admin.NewError(err.Error(), admin.ErrNotFound)
	}
	conclude(w, chain, err)
}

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

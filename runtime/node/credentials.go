package node

import (
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// privileged are the principals to which the node's settings give rights. Whoever sets the
// password of one has those rights, so an ACL is not enough for that: on an open cluster
// anyone can create it.
type privileged struct {
	roles map[security.Principal]httpauth.Role
	super map[security.Principal]bool
}

func newPrivileged(c config.Node) (privileged, error) {
	authorizer, err := acl.ParseConfig(c.Kafka.Configs)
	if err != nil {
		return privileged{}, err
	}
	roles := map[security.Principal]httpauth.Role{}
	for _, p := range c.HTTPAccess.Readers {
		roles[security.Principal(p)] = httpauth.Reader
	}
	for _, p := range c.HTTPAccess.Admins {
		roles[security.Principal(p)] = httpauth.Admin
	}
	for p := range authorizer.SuperUsers {
		// Kafka's files name ANONYMOUS for a PLAINTEXT controller listener, and * is no wildcard there.
		if p != security.Anonymous && p != httpauth.AnyUser {
			roles[p] = httpauth.Admin
		}
	}
	return privileged{roles, authorizer.SuperUsers}, nil
}

// MayAlter reports whether by may create, change or delete the credentials of user.
func (p privileged) MayAlter(by, user security.Principal) bool {
	named := p.super[user] || p.roles[user] > 0
	if by == security.Anonymous { // even as a super user, it has no role in the admin API
		return !named && p.roles[httpauth.AnyUser] <= p.roles[security.Anonymous]
	}
	// A role of User:* gives by nothing new.
	return !named || by == user || p.super[by] || max(p.roles[by], p.roles[httpauth.AnyUser]) == httpauth.Admin
}

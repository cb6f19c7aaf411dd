package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
)

// onTokenOwner checks op on the owner of a new token. The resource's name is the whole principal.
func onTokenOwner(op acl.Operation) check {
	return check{op, acl.User, "for another owner", func(r *request, op acl.Operation) kmsg.Response {
		owner := requestedOwner(r)
		if owner == r.client.aclClient().Principal || !r.mayRequestTokens() { // the handler refuses the latter
			return nil
		}
		if code := r.require(op, acl.User, string(owner)); code != 0 {
			return createTokenResponse(r, code)
		}
		return nil
	}}
}

// describedTokens declares what the handler enforces with mayDescribeToken, before it computes an HMAC.
var describedTokens = check{acl.Describe, acl.DelegationToken,
	"or DescribeTokens on its owner as User; not for its owner, requester and renewers; others are left out", noACL[0].enforce}

func (r *request) mayDescribeToken(t delegation.Token) bool {
	return t.Names(r.client.aclClient().Principal) ||
		r.may(acl.Describe, acl.DelegationToken, t.ID) || r.may(acl.DescribeTokens, acl.User, string(t.Owner))
}

// standbyPrincipal is who the client is for sluice link allow-standby. A standby reads the
// cluster's secrets, which would outlast a token, so a token does not stand for its owner.
func (c *client) standbyPrincipal() security.Principal {
	if c.token != "" {
		return security.Principal(tokenResource(c.token))
	}
	return c.aclClient().Principal
}

// adminPrincipal is who the client is for the roles of the admin API. A token has none of its
// owner's, so it cannot get one by setting a password.
func (c *client) adminPrincipal() security.Principal {
	if c.token != "" {
		return security.Anonymous
	}
	return c.aclClient().Principal
}

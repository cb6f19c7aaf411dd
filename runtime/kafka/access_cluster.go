package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
)

func (r *request) mayOnCluster(op acl.Operation) bool { return r.may(op, acl.Cluster, acl.ClusterName) }

func (r *request) requireOnCluster(op acl.Operation) int16 {
	return r.require(op, acl.Cluster, acl.ClusterName)
}

// onCluster refuses the whole request without op on the cluster.
func onCluster(op acl.Operation) check {
	return check{op: op, on: acl.Cluster, enforce: func(r *request, op acl.Operation) kmsg.Response {
		return r.refuseIf(r.requireOnCluster(op))
	}}
}

// orCluster waives c for a client that may do op on the cluster.
func (c check) orCluster(op acl.Operation) check {
	return c.when("or "+acl.Title(op)+" on Cluster", func(r *request) bool { return !r.mayOnCluster(op) })
}

// when limits c to the requests for which applies is true.
func (c check) when(note string, applies func(*request) bool) check {
	enforce := c.enforce
	c.enforce = func(r *request, op acl.Operation) kmsg.Response {
		if !applies(r) {
			return nil
		}
		return enforce(r, op)
	}
	if c.note != "" {
		note += "; " + c.note
	}
	return c.noted(note)
}

// clusterOperationsField fills in the cluster's authorized operations. A client without
// op on the cluster is told that it has none.
func clusterOperationsField(op acl.Operation) check {
	return check{op, acl.Cluster, "only to see the cluster's authorized operations", func(r *request, op acl.Operation) kmsg.Response {
		r.onAnswer(func(resp kmsg.Response) {
			var field *int32
			switch resp := resp.(type) {
			case *kmsg.MetadataResponse:
				field = &resp.AuthorizedOperations
			case *kmsg.DescribeClusterResponse:
				field = &resp.ClusterAuthorizedOperations
			}
			if *field != operationsOmitted && !r.mayOnCluster(op) {
				*field = 0
			}
			r.restrictOperations(field, acl.Cluster, acl.ClusterName)
		})
		return nil
	}}
}

// eachConfigResource checks op on each resource whose configs a request names.
func eachConfigResource(op acl.Operation) checks {
	return checks{
		configResources(op, acl.Topic).noted("for a topic's configs"),
		configResources(op, acl.Group).noted("for a group's configs"),
		configResources(op, acl.Cluster).noted("for all other configs"),
	}
}

// configResources is the part of eachConfigResource for one resource type.
func configResources(op acl.Operation, on acl.ResourceType) check {
	return check{op: op, on: on, enforce: func(r *request, op acl.Operation) kmsg.Response {
		code := func(kind kmsg.ConfigResourceType, name string) int16 {
			if resource := configResource(kind, name); resource.Type == on {
				return r.require(op, on, resource.Name)
			}
			return 0
		}
		switch b := r.body.(type) {
		case *kmsg.DescribeConfigsRequest:
			type result = kmsg.DescribeConfigsResponseResource
			return partial(r, &b.Resources,
				func(q *kmsg.DescribeConfigsRequestResource) int16 {
					if asksScaling(q) && r.may(acl.Describe, acl.Topic, q.ResourceName) {
						return 0
					}
					return code(q.ResourceType, q.ResourceName)
				},
				func(q *kmsg.DescribeConfigsRequestResource, code int16) result {
					return result{ResourceType: q.ResourceType, ResourceName: q.ResourceName, ErrorCode: code, ErrorMessage: errorText(code)}
				},
				func(resp *kmsg.DescribeConfigsResponse) *[]result { return &resp.Resources })
		case *kmsg.AlterConfigsRequest:
			type result = kmsg.AlterConfigsResponseResource
			return partial(r, &b.Resources,
				func(q *kmsg.AlterConfigsRequestResource) int16 { return code(q.ResourceType, q.ResourceName) },
				func(q *kmsg.AlterConfigsRequestResource, code int16) result {
					return result{ResourceType: q.ResourceType, ResourceName: q.ResourceName, ErrorCode: code, ErrorMessage: errorText(code)}
				},
				func(resp *kmsg.AlterConfigsResponse) *[]result { return &resp.Resources })
		case *kmsg.IncrementalAlterConfigsRequest:
			type result = kmsg.IncrementalAlterConfigsResponseResource
			return partial(r, &b.Resources,
				func(q *kmsg.IncrementalAlterConfigsRequestResource) int16 {
					return code(q.ResourceType, q.ResourceName)
				},
				func(q *kmsg.IncrementalAlterConfigsRequestResource, code int16) result {
					return result{ResourceType: q.ResourceType, ResourceName: q.ResourceName, ErrorCode: code, ErrorMessage: errorText(code)}
				},
				func(resp *kmsg.IncrementalAlterConfigsResponse) *[]result { return &resp.Resources })
		}
		panic(unchecked(r.body))
	}}
}

// configResource is the ACL resource that guards the configs of a resource.
func configResource(kind kmsg.ConfigResourceType, name string) acl.Resource {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return acl.Resource{Type: acl.Topic, Name: name}
	case kmsg.ConfigResourceTypeGroupConfig:
		return acl.Resource{Type: acl.Group, Name: name}
	}
	return acl.Resource{Type: acl.Cluster, Name: acl.ClusterName}
}

// shareCoordinator is the coordinator type that only brokers look for.
const shareCoordinator = 2

// eachCoordinator checks the keys of a FindCoordinator request of one type.
func eachCoordinator(kind int8, op acl.Operation, on acl.ResourceType) check {
	return check{op: op, on: on, enforce: func(r *request, op acl.Operation) kmsg.Response {
		b := r.body.(*kmsg.FindCoordinatorRequest)
		if b.CoordinatorType != kind {
			return nil
		}
		code := func(key *string) int16 {
			if on == acl.Cluster {
				return r.requireOnCluster(op)
			}
			return r.require(op, on, *key)
		}
		if r.version < 4 {
			if code := code(&b.CoordinatorKey); code != 0 {
				return &kmsg.FindCoordinatorResponse{ErrorCode: code, ErrorMessage: errorText(code), NodeID: -1, Port: -1}
			}
			return nil
		}
		type result = kmsg.FindCoordinatorResponseCoordinator
		return partial(r, &b.CoordinatorKeys, code,
			func(key *string, code int16) result {
				return result{Key: *key, ErrorCode: code, ErrorMessage: errorText(code), NodeID: -1, Port: -1}
			},
			func(resp *kmsg.FindCoordinatorResponse) *[]result { return &resp.Coordinators })
	}}
}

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

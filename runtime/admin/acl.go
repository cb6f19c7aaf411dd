package admin

import (
	"context"
	"net/url"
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

// CheckACL asks how the node would decide a request.
func (c *Client) CheckACL(ctx context.Context, q ACLQuery) (ACLDecision, error) {
	query := url.Values{"principal": {q.Principal}, "host": {q.Host}, "operation": {q.Operation}, "type": {q.Type}, "name": {q.Name}}
	return get[ACLDecision](ctx, c, "/api/v1/acl/check?"+query.Encode())
}

// ACL is one rule, with Kafka's names.
type ACL struct {
	Type       string `json:"type"`
	Name       string `json:"name"`
	Pattern    string `json:"pattern"`
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Operation  string `json:"operation"`
	Permission string `json:"permission"`
}

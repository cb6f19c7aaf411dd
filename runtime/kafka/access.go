package kafka

import (
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/denial"
)

// ACLs are enforced by the needs column of apis.go, before a handler runs. A check
// either answers the request itself, or takes the denied resources out of it and adds
// their errors to the handler's response. So a handler sees only what its client may
// touch. The exceptions are Produce and the fetches, which have no decoded list of
// topics to edit: they get the declared operation through request.records.

// check is one ACL requirement of an API.
type check struct {
	op   acl.Operation
	on   acl.ResourceType
	note string // for the reference: when it applies, if not always
	// enforce returns the response if the request ends here.
	enforce func(r *request, op acl.Operation) kmsg.Response
}

// checks are enforced in order.
type checks []check

// noACL is for the requests that every client may send. A row without checks is refused.
var noACL = checks{{enforce: func(*request, acl.Operation) kmsg.Response { return nil }}}

// noted returns c with a note for the reference.
func (c check) noted(note string) check {
	c.note = note
	return c
}

// onAnswer has fn see and edit the response before it is encoded. The last one
// registered runs first, so each sees the response to the request as it left it.
func (r *request) onAnswer(fn func(kmsg.Response)) {
	earlier := r.amend
	r.amend = func(resp kmsg.Response) {
		if fn(resp); earlier != nil {
			earlier(resp)
		}
	}
}

// amend is onAnswer for a response of a known type.
func amend[R kmsg.Response](r *request, fn func(R)) {
	r.onAnswer(func(resp kmsg.Response) { fn(resp.(R)) })
}

// may reports whether the client may do op on a resource. It leaves no trace: it is for
// filtering, and for the first of two alternatives.
func (r *request) may(op acl.Operation, on acl.ResourceType, name string) bool {
	return r.conn.authorizer.may(&r.client, op, on, name)
}

// require returns 0 if the client may do op on a resource. Otherwise it records the
// denial and returns its error code.
func (r *request) require(op acl.Operation, on acl.ResourceType, name string) int16 {
	if r.may(op, on, name) {
		return 0
	}
	return r.deny(op, on, name)
}

// deny records a denial and returns its error code.
func (r *request) deny(op acl.Operation, on acl.ResourceType, name string) int16 {
	return r.conn.authorizer.deny(&r.client, r.api.name, op, on, name)
}

// requireTopic is require for a topic that is given by id, or else by name. An unknown
// id is refused here, because it may be known by the time the handler looks.
func (r *request) requireTopic(op acl.Operation, name string, id [16]byte) int16 {
	if id != ([16]byte{}) || r.topicsByID() {
		t, ok := r.conn.authorizer.cluster.image().TopicByID(id)
		if !ok {
			return kerr.UnknownTopicID.Code
		}
		name = t.Name
	}
	return r.require(op, acl.Topic, name)
}

// topicsByID reports whether r has no field for names, so that the zero id is an unknown id.
func (r *request) topicsByID() bool {
	switch kmsg.Key(r.key) {
	case kmsg.OffsetCommit, kmsg.OffsetFetch:
		return r.version >= 10
	case kmsg.TxnOffsetCommit:
		return r.version >= 6
	}
	return false
}

// refuseIf returns the response that refuses all of r, or nil for code 0.
func (r *request) refuseIf(code int16) kmsg.Response {
	if code == 0 {
		return nil
	}
	return refusal(r.body, code)
}

// withhold takes the items for which code is not 0 out of a request, and returns the
// result that refuse makes for each. A list that was not null does not become null,
// which often means "all".
func withhold[Q, E any](items *[]Q, code func(*Q) int16, refuse func(*Q, int16) E) (refused []E) {
	*items = slices.DeleteFunc(*items, func(q Q) bool {
		c := code(&q)
		if c != 0 {
			refused = append(refused, refuse(&q, c))
		}
		return c != 0
	})
	return refused
}

// partial is withhold for a request that is one list with a result for each item. It adds
// the refusals to the response's results, and returns a response if no item is left.
func partial[Q, E any, R kmsg.Response](r *request, items *[]Q, code func(*Q) int16, refuse func(*Q, int16) E, results func(R) *[]E) kmsg.Response {
	refused := withhold(items, code, refuse)
	if len(refused) == 0 {
		return nil
	}
	amend(r, func(resp R) { *results(resp) = append(*results(resp), refused...) })
	if len(*items) > 0 {
		return nil
	}
	return r.body.ResponseKind()
}

// visible removes from a listing what the client may not do op on.
func visible[E any](r *request, list []E, op acl.Operation, on acl.ResourceType, name func(*E) string) []E {
	return slices.DeleteFunc(list, func(e E) bool { return !r.may(op, on, name(&e)) })
}

// listed leaves out of a listing what the client may not do op on.
func listed(op acl.Operation, on acl.ResourceType) check {
	return check{op, on, "others are left out", func(r *request, op acl.Operation) kmsg.Response {
		switch r.body.(type) {
		case *kmsg.ListGroupsRequest:
			amend(r, func(resp *kmsg.ListGroupsResponse) {
				resp.Groups = visible(r, resp.Groups, op, on, func(g *kmsg.ListGroupsResponseGroup) string { return g.Group })
			})
		case *kmsg.ListTransactionsRequest:
			amend(r, func(resp *kmsg.ListTransactionsResponse) {
				resp.TransactionStates = visible(r, resp.TransactionStates, op, on,
					func(t *kmsg.ListTransactionsResponseTransactionState) string { return t.TransactionalID })
			})
		case *kmsg.DescribeTransactionsRequest:
			amend(r, func(resp *kmsg.DescribeTransactionsResponse) {
				for i := range resp.TransactionStates {
					state := &resp.TransactionStates[i]
					state.Topics = visible(r, state.Topics, op, on, func(t *kmsg.DescribeTransactionsResponseTransactionStateTopic) string { return t.Topic })
				}
			})
		default:
			panic(unchecked(r.body))
		}
		return nil
	}}
}

// operationsOmitted is an authorized-operations field that the client did not ask for.
const operationsOmitted = math.MinInt32

// restrictOperations clears the bits of an authorized-operations field that the client
// has no right to. Handlers set all that the resource type has.
func (r *request) restrictOperations(field *int32, on acl.ResourceType, name string) {
	if *field == operationsOmitted {
		return
	}
	for op := range acl.Operation(31) {
		if *field&(1<<op) != 0 && !r.may(op, on, name) {
			*field &^= 1 << op
		}
	}
}

// unchecked is the panic for a row of apis.go whose check does not know its request. It
// closes the connection, and the handler does not run.
func unchecked(body kmsg.Request) string { return fmt.Sprintf("no ACL check for %T", body) }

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

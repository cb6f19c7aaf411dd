package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// recordAccess is what the checks of Produce, Fetch, ShareFetch and ShareAcknowledge leave
// for the handler, which meets its topics in a raw frame or in a session. The zero value
// allows everything. A repeated check allocates nothing unless it denies.
type recordAccess struct {
	topics        acl.Operation // needed on each topic
	transactional acl.Operation // needed on the transactional id of transactional batches
	denied        bool          // all topics are denied, and that is recorded
}

// eachRecordTopic checks op on each topic whose records a request writes or reads.
func eachRecordTopic(op acl.Operation) check {
	return check{op: op, on: acl.Topic, enforce: func(r *request, op acl.Operation) kmsg.Response {
		r.records.topics = op
		return nil
	}}
}

// transactionalBatches checks op on the transactional id of a Produce request.
func transactionalBatches(op acl.Operation) check {
	return check{op, acl.TransactionalID, "for transactional batches", func(r *request, op acl.Operation) kmsg.Response {
		r.records.transactional = op
		return nil
	}}
}

// followerFetch lets a fetch with a replica id read all topics with op on the cluster, and
// none without it. Nodes replicate by their own protocol; tools send such fetches.
func followerFetch(op acl.Operation) check {
	return check{op, acl.Cluster, "in place of that, for a fetch with a replica id", func(r *request, op acl.Operation) kmsg.Response {
		if b := r.body.(*kmsg.FetchRequest); b.ReplicaID >= 0 || b.ReplicaState.ID >= 0 {
			r.records = recordAccess{denied: r.requireOnCluster(op) != 0}
		}
		return nil
	}}
}

// topicError is nil if the request may use the records of a topic.
func (r *request) topicError(name string) error {
	if a := &r.records; a.denied || a.topics != 0 && r.require(a.topics, acl.Topic, name) != 0 {
		return kerr.TopicAuthorizationFailed
	}
	return nil
}

// writableTopics are the topics that a connection has been allowed to produce to, for as
// long as the ACLs and the principal stay the same. Only the reader uses it.
type writableTopics struct {
	acls      *controller.ACLSet
	principal string
	names     map[string]bool
}

// writableMax bounds them.
const writableMax = 128

// producedTopicError is topicError for Produce. With many prefixed ACLs, asking the
// authorizer every time would show in the cost of a small request.
func (r *request) producedTopicError(name string) error {
	if r.records.topics == 0 {
		return nil
	}
	w := &r.conn.writable
	if acls := r.conn.authorizer.cluster.catalog.Controller().Image().ACLs(); w.names == nil || w.acls != acls || w.principal != r.client.principal {
		*w = writableTopics{acls, r.client.principal, map[string]bool{}}
	}
	if w.names[name] {
		return nil
	}
	err := r.topicError(name)
	if err == nil && len(w.names) < writableMax && controller.CheckName(name) == nil {
		w.names[name] = true
	}
	return err
}

// transactionError is nil if the request may write batches of a transaction.
func (r *request) transactionError(id string) error {
	if op := r.records.transactional; op != 0 && r.require(op, acl.TransactionalID, id) != 0 {
		return kerr.TransactionalIDAuthorizationFailed
	}
	return nil
}

// shareTopicCheck is the check of a share session's topics, or nil if there is none.
func (r *request) shareTopicCheck() func(id [16]byte) int16 {
	if r.records.topics == 0 {
		return nil
	}
	return func(id [16]byte) int16 {
		if id == ([16]byte{}) {
			return kerr.UnknownTopicID.Code
		}
		return r.requireTopic(r.records.topics, "", id)
	}
}

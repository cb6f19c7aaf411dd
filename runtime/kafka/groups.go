package kafka

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/group"
)

// The requests of groups are dealt with by their coordinators, one for each
// partition of __consumer_offsets; see actors/group. Here they only find their
// way. One coordinator is as good as another to a client of one node, so a
// request about several groups is cut up by coordinator and its answers are put
// together again.

// groupHandler serves the APIs of classic, consumer, share and streams groups.
type groupHandler struct {
	coordination *broker.Coordination
	lagReader    *broker.LagReader
}

// toGroup hands a request about one group to its coordinator.
func (h *groupHandler) toGroup(r *request, id string) {
	ref, err := h.coordination.Group(id)
	if err != nil {
		r.answer(group.Refuse(r.body, codeOf(err)))
		return
	}
	ref.Handle(r.ofGroup(r.body, r.answer))
}

// ofGroup is body as a question to a coordinator from whoever sent r.
func (r *request) ofGroup(body kmsg.Request, done func(kmsg.Response)) group.Request {
	body.SetVersion(r.version)
	return group.Request{
		Client: group.Client{
			ID: r.client.id, Host: "/" + r.client.host, Software: r.client.software,
			SoftwareVersion: r.client.softwareVersion, Principal: r.client.principal,
		},
		Body: body, Done: done, Matchable: r.matchable,
	}
}

// spread asks the coordinators of several groups, each with a copy of the request that lists
// only its own groups. entries are what an answer says of each of them, in order; done gets
// one answer with all of it in the order of the request.
func spread[Q, G, E any, R kmsg.Response](h *groupHandler, r *request, groups func(*Q) *[]G, id func(G) string,
	entries func(R) *[]E, done func(kmsg.Response)) {
	whole := any(r.body).(*Q)
	list := *groups(whole)
	part := func(places []int) kmsg.Request {
		q := *whole
		*groups(&q) = mapped(places, func(i int) G { return list[i] })
		return any(&q).(kmsg.Request)
	}
	places := map[group.Ref][]int{}
	failed := map[int16][]int{}
	for i, g := range list {
		if ref, err := h.coordination.Group(id(g)); err != nil {
			failed[codeOf(err)] = append(failed[codeOf(err)], i)
		} else {
			places[ref] = append(places[ref], i)
		}
	}
	joined, all := r.body.ResponseKind().(R), make([]E, len(list))
	*entries(joined) = all
	answered := countdown(len(places)+len(failed), func() { done(joined) })
	take := func(mine []int, resp kmsg.Response) {
		for n, e := range *entries(resp.(R)) {
			all[mine[n]] = e
		}
		answered()
	}
	for code, mine := range failed {
		body := part(mine)
		body.SetVersion(r.version)
		take(mine, group.Refuse(body, code))
	}
	for ref, mine := range places {
		ref.Handle(r.ofGroup(part(mine), func(resp kmsg.Response) { take(mine, resp) }))
	}
}

// countdown returns a function for any goroutine, whose nth call calls done. If n is 0,
// done is called at once.
func countdown(n int, done func()) func() {
	if n == 0 {
		done()
	}
	var calls atomic.Int64
	return func() {
		if calls.Add(1) == int64(n) {
			done()
		}
	}
}

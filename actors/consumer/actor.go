package consumer

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/internal/clientstats"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/record"
)

// evictionInterval is how often an actor with sessions checks for idle ones.
var evictionInterval = period.Wait(30*time.Second, 3*time.Second)

// clientActor owns the fetch sessions and long polls of one connection. It keeps
// nothing durable: a client that reconnects says again where it is.
type clientActor struct {
	env   Env
	self  Ref
	post  func(event)        // sends to the actor, from any goroutine
	stats *clientstats.Stats // also read by the actor tree, from other goroutines
	ended func(reason error) // Spec.Ended

	// Only the actor uses the rest, except that a Reply borrows its session's partitions until Release.
	sessions sessions
	eviction *time.Timer // nil: not armed. It is armed whenever there is a session
	// polls are the requests whose Handler.Ready has not been called yet, and each gets exactly one
	// call. The connection's limit on requests in flight bounds them.
	polls  []*Reply
	shares shareRequests
	// draining says that the connection is closing, so that no request may wait. It is never reset.
	draining bool
}

// Receive is the table of contents of the actor.
func (a *clientActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case Poll:
		a.poll(m)
	case released:
		m.reply.context.close()
		a.stats.Transferred(m.reply.read.records, m.reply.read.bytes)
	case event:
		m.apply()
	case Share:
		a.share(m)
	case shareAnswered:
		delete(a.shares.pending, m.number)
		a.stats.Transferred(m.read.records, m.read.bytes)
	case Drain:
		a.drain()
	case evictionDue:
		a.eviction = nil
		a.sessions.evict(time.Now())
		a.armEviction()
	}
}

func (a *clientActor) poll(m Poll) {
	r := &Reply{owner: a.self, handler: m.Handler}
	r.fetch.o, r.fetch.post, r.fetch.ready = m.Options, a.post, func(*Fetch) { a.ready(r) }
	a.polls = append(a.polls, r) // first, so that it is answered even after a panic
	a.stats.Request(m.ClientID)
	// If the session refuses the request, there are no partitions, and start reports it ready at once.
	r.context, r.Code = a.sessions.context(m.Request)
	if r.context.session != nil {
		r.SessionID = r.context.session.id
		a.armEviction()
	}
	a.locate(r)
	if a.draining { // a long poll would hold up the shutdown
		r.fetch.o.Wait = 0
	}
	if r.fetch.start() {
		a.ready(r)
	}
}

// locate finds the partitions of r. It does so for each request, since a replica may have moved
// since the last one of the session.
func (a *clientActor) locate(r *Reply) {
	r.Parts = r.context.parts
	r.Wants = make([]Want, len(r.Parts))
	var noted *Topic
	for i, p := range r.Parts {
		w := &r.Wants[i]
		*w = Want{From: record.Offset(p.offset), MaxBytes: int(max(p.maxBytes, 0)), CurrentEpoch: p.currentEpoch, LastEpoch: p.lastEpoch}
		p.Preferred = -1 // the session keeps p, and would repeat the redirect of an earlier request
		r.handler.Locate(p, w)
		if w.Err == nil && p.Topic != noted {
			noted = p.Topic
			a.stats.Topic(noted.Name)
		}
	}
	r.fetch.wants = r.Wants
}

// ready gives r to its handler, which owns it from then on.
func (a *clientActor) ready(r *Reply) {
	a.polls = slices.DeleteFunc(a.polls, func(other *Reply) bool { return other == r })
	r.handler.Ready(r)
}

func (a *clientActor) drain() {
	a.draining = true
	for _, r := range slices.Clone(a.polls) { // finish calls ready, which edits a.polls
		r.fetch.finish()
	}
	a.shares.cancelPending()
}

func (a *clientActor) armEviction() {
	if a.eviction == nil && len(a.sessions.byID) > 0 {
		a.eviction = time.AfterFunc(evictionInterval, func() { a.self.actor.Send(evictionDue{}) })
	}
}

// Ended closes the connection, then gives up the polls and sessions.
func (a *clientActor) Ended(reason error) {
	a.ended(reason)
	if a.eviction != nil {
		a.eviction.Stop()
	}
	for id := range a.sessions.byID {
		a.sessions.remove(id)
	}
	for _, r := range a.polls {
		r.Code = kerr.NetworkException.Code
	}
	a.drain()
	a.shares.end()
}

// Undelivered refuses a request that came too late.
func (a *clientActor) Undelivered(msg any) {
	switch m := msg.(type) {
	case Poll:
		m.Handler.Ready(&Reply{Code: kerr.NetworkException.Code, released: true})
	case Share:
		m.Request.Done(share.Refuse(m.Request.Body, kerr.NetworkException.Code))
	}
}

// Client describes the client for the actor tree.
func (a *clientActor) Client() supervise.Client { return a.stats.Client() }

// shareRequests is what a connection has open at the share actor.
type shareRequests struct {
	last    uint64            // number of the latest request
	pending map[uint64]func() // cancels each unanswered request
	// closeSession ends the latest share session, which releases its records.
	closeSession func()
	// current is the request being forwarded: after a panic nobody else answers it.
	current *share.Request
}

func (s *shareRequests) cancelPending() {
	for _, cancel := range s.pending {
		cancel()
	}
	clear(s.pending)
}

func (s *shareRequests) end() {
	if s.closeSession != nil {
		s.closeSession()
	}
	if q := s.current; q != nil {
		q.Done(share.Refuse(q.Body, kerr.NetworkException.Code))
	}
}

// share forwards a request to the share actor.
func (a *clientActor) share(m Share) {
	s := &a.shares
	s.current = &m.Request
	a.stats.Request(m.ClientID)
	opensSession := false
	if fetch, ok := m.Request.Body.(*kmsg.ShareFetchRequest); ok {
		opensSession = fetch.ShareSessionEpoch == 0
		for _, t := range fetch.Topics {
			if name, ok := a.env.TopicName(t.TopicID); ok {
				a.stats.Topic(name)
			}
		}
	}
	s.last++
	q, number := m.Request, s.last
	q.Done = func(resp kmsg.Response) {
		a.self.actor.Send(shareAnswered{number, shareTraffic(resp)})
		m.Request.Done(resp)
	}
	cancel := a.env.Share().Handle(q)
	s.current = nil // from here on the share actor answers it
	if s.pending == nil {
		s.pending = map[uint64]func(){}
	}
	s.pending[number] = cancel
	if opensSession {
		s.closeSession = cancel
	}
	if a.draining {
		s.cancelPending()
	}
}

func shareTraffic(resp kmsg.Response) (t traffic) {
	if fetched, ok := resp.(*kmsg.ShareFetchResponse); ok {
		for _, topic := range fetched.Topics {
			for i := range topic.Partitions {
				t.add(topic.Partitions[i].Records)
			}
		}
	}
	return t
}

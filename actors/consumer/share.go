package consumer

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/share"
)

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
	s.current = nil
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

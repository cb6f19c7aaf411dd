package consumer

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/record"
)

// Sessions of fetches (KIP-227). A client that fetches many partitions names
// them once; from then on it sends what it wants changed, and is answered only
// about partitions of which there is something new.
//
//	id 0, epoch -1   no session is wanted; with an id, that one ends
//	id 0, epoch 0    begin one, here are all partitions; with an id, in its place
//	id, epoch n > 0  the n-th change of session id
//
// A session belongs to the actor of its connection. On another connection its id
// is unknown, which tells the client to begin a new one.
type sessions struct {
	budget *SessionBudget
	byID   map[int32]*session
}

// session is what one client fetches.
type session struct {
	id       int32
	epoch    int32 // of the next request
	used     time.Time
	topicIDs bool
	// parts are in the order in which they are served: those that had records
	// go to the end.
	parts   []*Part
	index   map[partKey]*Part
	topics  map[topicKey]*Topic
	busy    bool // a request of the session is on its way; its Reply has the parts
	spare   []*Part
	lease   membudget.Lease
	charged int64 // bytes of lease
}

// Topic is a topic as a client names it: by name or, from version 13 on,
// by id.
type Topic struct {
	key  topicKey
	Name string // known also of one that was named by its id, if it exists
	ID   [16]byte
}

type topicKey struct {
	name string
	id   [16]byte
}

type partKey struct {
	topic topicKey
	index int32
}

// Part is one partition of a fetch.
type Part struct {
	Topic        *Topic
	Index        int32
	offset       int64
	maxBytes     int32
	currentEpoch int32
	lastEpoch    int32
	Preferred    int32 // the replica to read from in place of this one, or -1

	// What the client knows.
	highWatermark, logStart record.Offset
	Told                    bool // the answer speaks of it
	served                  bool // and had records
}

const (
	noSession    = 0
	initialEpoch = 0
	finalEpoch   = -1

	// sessionPartsMax bounds the partitions of one session.
	sessionPartsMax = 1 << 16
	// structBytes is what a session is charged for a partition or a topic.
	structBytes = 256
)

// fetchContext is what one request is about.
type fetchContext struct {
	session *session // nil: none
	full    bool     // everything is answered
	parts   []*Part
}

// context finds or begins the session of req. The code is for the whole answer.
func (s *sessions) context(req *kmsg.FetchRequest) (fetchContext, int16) {
	version := req.Version
	if version < 7 || req.SessionEpoch == finalEpoch {
		s.remove(req.SessionID)
		return fetchContext{full: true, parts: listed(req)}, 0
	}
	if req.SessionEpoch == initialEpoch {
		s.remove(req.SessionID)
		n := newSession(version)
		n.change(req)
		c := fetchContext{full: true, parts: n.parts}
		if len(n.parts) > 0 && len(n.parts) <= sessionPartsMax && s.begin(n) {
			c.session = n
		}
		return c, 0
	}
	n := s.byID[req.SessionID]
	switch {
	case n == nil:
		return fetchContext{}, kerr.FetchSessionIDNotFound.Code
	case n.busy, n.epoch != req.SessionEpoch:
		return fetchContext{}, kerr.InvalidFetchSessionEpoch.Code
	case n.topicIDs != (version >= 13):
		return fetchContext{}, kerr.FetchSessionTopicIDError.Code
	}
	n.change(req)
	n.used = time.Now()
	if len(n.parts) > sessionPartsMax || len(req.Topics)+len(req.ForgottenTopics) > 0 && !s.charge(n) {
		s.remove(n.id)
		return fetchContext{}, kerr.FetchSessionIDNotFound.Code
	}
	c := fetchContext{session: n, parts: n.parts}
	if len(n.parts) == 0 {
		s.remove(n.id)
		c.session, c.full = nil, true
		return c, 0
	}
	n.advance()
	return c, 0
}

// listed are the partitions of a request that has no session.
func listed(req *kmsg.FetchRequest) []*Part {
	n := 0
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	all, list := make([]Part, n), make([]*Part, 0, n)
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := &Topic{Name: t.Topic, ID: t.TopicID}
		for j := range t.Partitions {
			p := &all[len(list)]
			p.Topic, p.Index = topic, t.Partitions[j].Partition
			p.take(&t.Partitions[j])
			list = append(list, p)
		}
	}
	return list
}

// take is what a request says of p.
func (p *Part) take(q *kmsg.FetchRequestTopicPartition) {
	p.offset, p.maxBytes, p.currentEpoch, p.lastEpoch = q.FetchOffset, q.PartitionMaxBytes, q.CurrentLeaderEpoch, q.LastFetchedEpoch
}

func newSession(version int16) *session {
	return &session{topicIDs: version >= 13, index: map[partKey]*Part{}, topics: map[topicKey]*Topic{}}
}

// advance says that a request is on its way, and which comes after it.
func (n *session) advance() {
	n.busy = true
	if n.epoch++; n.epoch <= 0 {
		n.epoch = 1
	}
}

// begin gives n an id, if there is room for it.
func (s *sessions) begin(n *session) bool {
	if !s.budget.takeSlot() {
		return false
	}
	n.lease = s.budget.memory.Lease()
	if !s.charge(n) {
		s.budget.freeSlot()
		return false
	}
	if s.byID == nil {
		s.byID = map[int32]*session{}
	}
	for n.id == noSession || s.byID[n.id] != nil {
		n.id = rand.Int32()
	}
	n.used, n.epoch = time.Now(), initialEpoch
	n.advance()
	s.byID[n.id] = n
	return true
}

// charge accounts for the present size of n.
// Where there is no room the client fetches without a session.
func (s *sessions) charge(n *session) bool {
	size := int64(len(n.parts)+len(n.topics)) * structBytes
	for key := range n.topics {
		size += int64(len(key.name))
	}
	if size == n.charged {
		return true
	}
	n.charged = size
	n.lease.Release()
	if !n.lease.Try(size) {
		s.budget.refuse()
		return false
	}
	return true
}

func (s *sessions) remove(id int32) {
	if n := s.byID[id]; n != nil {
		n.lease.Release()
		s.budget.freeSlot()
		delete(s.byID, id)
	}
}

// evict ends the idle sessions, if another client has lately found no room.
func (s *sessions) evict(now time.Time) {
	sessionIdle := period.FetchSessions.Duration()
	if !s.budget.refusedSince(now.Add(-sessionIdle)) {
		return
	}
	for id, n := range s.byID {
		if !n.busy && now.Sub(n.used) >= sessionIdle {
			s.remove(id)
			period.FetchSessions.Fired()
		}
	}
}

// change takes over what req says of partitions.
func (n *session) change(req *kmsg.FetchRequest) {
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := n.topic(t.Topic, t.TopicID)
		for j := range t.Partitions {
			n.want(topic, &t.Partitions[j])
		}
	}
	forgotten := false
	for i := range req.ForgottenTopics {
		t := &req.ForgottenTopics[i]
		for _, index := range t.Partitions {
			key := partKey{topicKey{t.Topic, t.TopicID}, index}
			if n.index[key] != nil {
				n.index[key].Topic = nil
				delete(n.index, key)
				forgotten = true
			}
		}
	}
	if !forgotten {
		return
	}
	n.parts = slices.DeleteFunc(n.parts, func(p *Part) bool { return p.Topic == nil })
	clear(n.topics)
	for _, p := range n.parts {
		n.topics[p.Topic.key] = p.Topic
	}
}

func (n *session) topic(name string, id [16]byte) *Topic {
	key := topicKey{name, id}
	t := n.topics[key]
	if t == nil {
		t = &Topic{key: key, Name: name, ID: id}
		n.topics[key] = t
	}
	return t
}

func (n *session) want(topic *Topic, q *kmsg.FetchRequestTopicPartition) {
	key := partKey{topic.key, q.Partition}
	p := n.index[key]
	if p == nil {
		p = &Part{Topic: topic, Index: q.Partition, highWatermark: -1, logStart: -1}
		n.index[key] = p
		n.parts = append(n.parts, p)
	}
	p.take(q)
}

// settle notes what the client knows after the answer, and which partitions it
// speaks of.
func (c *fetchContext) settle(results []Result) {
	for i, p := range c.parts {
		p.Told = p.news(&results[i]) || c.full
		p.served = results[i].Size() > 0
	}
}

// news says whether r is more than the client knows.
func (p *Part) news(r *Result) bool {
	if p.Preferred >= 0 {
		return true
	}
	if r.Err != nil {
		p.highWatermark = -1 // so that its recovery is news
		return true
	}
	changed := r.Size() > 0 || r.Diverging != nil || r.HighWatermark != p.highWatermark || r.LogStart != p.logStart
	p.highWatermark, p.logStart = r.HighWatermark, r.LogStart
	return changed
}

// close ends the request. The partitions that had records go to the end, so
// that others come first the next time.
func (c *fetchContext) close() {
	n := c.session
	if n == nil {
		return
	}
	n.busy = false
	if len(n.parts) < 2 {
		return
	}
	n.spare = n.spare[:0]
	kept := n.parts[:0]
	for _, p := range n.parts {
		if p.served {
			n.spare = append(n.spare, p)
		} else {
			kept = append(kept, p)
		}
	}
	n.parts = append(kept, n.spare...)
}

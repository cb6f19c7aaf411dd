package group

import (
	"cmp"
	"iter"
	"slices"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// committer is who commits, and how.
type committer struct {
	member     string
	instance   *string
	generation int32 // or the member epoch
	version    int16
	txn        bool
	partitions iter.Seq2[TopicID, int32] // those of the request that could be committed
}

// knowsMemberEpochs reports whether the request's version has the errors of KIP-848,
// GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH.
func (c committer) knowsMemberEpochs() bool {
	if c.txn {
		return c.version >= 6
	}
	return c.version >= 9
}

// offsetsByID is the first version of OffsetCommit and OffsetFetch that has topic ids in place of names.
const offsetsByID = 10

func (c committer) namesTopicsByID() bool {
	if c.txn {
		return c.version >= 6
	}
	return c.version >= offsetsByID
}

// forCommit is the group to commit to. One that is not there is made for a
// client that manages its partitions itself and only keeps its offsets here. Clients
// of old that name no group keep them in the group "".
func (s *State) forCommit(id string, from committer) (*Group, int16) {
	g := s.group(id)
	switch {
	case id == "" && from.txn:
		return nil, kerr.InvalidGroupID.Code
	case g == nil && from.generation < 0:
		return s.create(id), 0
	case g == nil && !from.knowsMemberEpochs():
		return nil, kerr.IllegalGeneration.Code
	case g == nil:
		return nil, kerr.GroupIDNotFound.Code
	case g.share != nil:
		return nil, kerr.GroupIDNotFound.Code
	case g.consumer != nil:
		return g, g.consumer.mayCommit(from)
	case g.streams != nil:
		return g, g.streams.mayCommit(from)
	}
	return g, g.classic.mayCommit(from)
}

func (c *classic) mayCommit(from committer) int16 {
	if from.generation < 0 && c.state == empty {
		return 0
	}
	if from.generation < 0 && from.member == "" && from.instance == nil {
		if from.txn {
			return 0 // a producer of old does not tell its group's generation
		}
		return kerr.UnknownMemberID.Code
	}
	m, code := c.find(from.member, from.instance)
	switch {
	case code != 0:
		return code
	case from.generation != c.generation:
		return kerr.IllegalGeneration.Code
	case c.state == completing && !from.txn:
		return kerr.RebalanceInProgress.Code
	}
	if !from.txn && m.join == nil {
		c.listen(m) // a commit shows that the member lives
	}
	return 0
}

// target is the partition that a commit names, or why it cannot be committed.
func (s *State) target(from committer, name string, id TopicID, partition int32, metadata *string) (topicPartition, TopicID, int16) {
	t, known := s.world.Topic(name)
	missing := kerr.UnknownTopicOrPartition.Code
	if name == "" && (id != TopicID{} || from.namesTopicsByID()) {
		t, known = s.world.TopicByID(id)
		missing = kerr.UnknownTopicID.Code
	}
	switch {
	case !known:
		return topicPartition{}, id, missing
	case partition < 0 || partition >= t.Partitions:
		return topicPartition{}, id, kerr.UnknownTopicOrPartition.Code
	case longerThan(nullable.OrEmpty(metadata), s.config.OffsetMetadataMaxBytes):
		return topicPartition{}, id, kerr.OffsetMetadataTooLarge.Code
	}
	return topicPartition{t.Name, partition}, t.ID, 0
}

// longerThan measures as Kafka measures offset metadata: in UTF-16 code units, though the limit is named bytes.
func longerThan(text string, limit int) bool {
	return len(text) > limit && len(utf16.Encode([]rune(text))) > limit
}

// commitError is what a partition is answered with. As in Kafka, that it does not exist comes
// before the group's refusal, and the size of its metadata after.
func commitError(ofGroup, ofTarget int16) int16 {
	if ofTarget == kerr.OffsetMetadataTooLarge.Code {
		return cmp.Or(ofGroup, ofTarget)
	}
	return cmp.Or(ofTarget, ofGroup)
}

func (s *State) offsetCommit(r *Request, b *kmsg.OffsetCommitRequest) {
	from := committer{member: b.MemberID, instance: b.InstanceID, generation: b.Generation, version: b.Version}
	from.partitions = func(yield func(TopicID, int32) bool) {
		for _, t := range b.Topics {
			for _, p := range t.Partitions {
				if _, id, code := s.target(from, t.Topic, t.TopicID, p.Partition, p.Metadata); code == 0 && !yield(id, p.Partition) {
					return
				}
			}
		}
	}
	if b.Version == 0 {
		from.generation = -1
	}
	g, refused := s.forCommit(b.Group, from)
	resp := response[*kmsg.OffsetCommitResponse](r)
	for _, t := range b.Topics {
		name := ""
		rt := kmsg.NewOffsetCommitResponseTopic()
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		rt.Partitions = slices.Grow(rt.Partitions, len(t.Partitions))
		s.out.Records = slices.Grow(s.out.Records, len(t.Partitions))
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetCommitResponseTopicPartition()
			tp, id, code := s.target(from, t.Topic, t.TopicID, p.Partition, p.Metadata)
			rp.Partition, rp.ErrorCode = p.Partition, commitError(refused, code)
			if rp.ErrorCode == 0 {
				c := &commit{offset: p.Offset, epoch: p.LeaderEpoch, metadata: nullable.OrEmpty(p.Metadata), at: s.now, stamp: s.stamp(tp.topic), expires: -1, topicID: id}
				if b.Version < 6 {
					c.epoch = -1
				}
				if b.Version >= 2 && b.Version <= 4 && b.RetentionTimeMillis >= 0 {
					c.expires = s.now + b.RetentionTimeMillis
				}
				g.commit(tp, c)
				name = tp.topic
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		if name != "" {
			g.moved(name)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	if g != nil {
		s.settle(g)
	}
	s.answer(r, resp)
}

// txnOffsetCommit writes offsets into a transaction. The log may refuse them,
// to a producer that is fenced; so they are taken over by Replay, once they
// are in it, and count when the transaction's marker comes.
func (s *State) txnOffsetCommit(r *Request, b *kmsg.TxnOffsetCommitRequest) {
	from := committer{member: b.MemberID, instance: b.InstanceID, generation: b.Generation, version: b.Version, txn: true}
	from.partitions = func(yield func(TopicID, int32) bool) {
		for _, t := range b.Topics {
			for _, p := range t.Partitions {
				if _, id, code := s.target(from, t.Topic, t.TopicID, p.Partition, p.Metadata); code == 0 && !yield(id, p.Partition) {
					return
				}
			}
		}
	}
	if b.Version < 3 {
		from.generation = -1
	}
	g, refused := s.forCommit(b.Group, from)
	if refused == kerr.StaleMemberEpoch.Code && !from.knowsMemberEpochs() {
		refused = kerr.IllegalGeneration.Code
	}
	resp := response[*kmsg.TxnOffsetCommitResponse](r)
	for _, t := range b.Topics {
		rt := kmsg.NewTxnOffsetCommitResponseTopic()
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			rp := kmsg.NewTxnOffsetCommitResponseTopicPartition()
			tp, id, code := s.target(from, t.Topic, t.TopicID, p.Partition, p.Metadata)
			rp.Partition, rp.ErrorCode = p.Partition, commitError(refused, code)
			if rp.ErrorCode == 0 {
				c := &commit{offset: p.Offset, epoch: p.LeaderEpoch, metadata: nullable.OrEmpty(p.Metadata), at: s.now, stamp: s.stamp(tp.topic), expires: -1, topicID: id}
				if b.Version < 2 {
					c.epoch = -1
				}
				s.write(offsetRecord(g.id, tp, c))
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	if len(s.out.Records) > 0 {
		s.out.Txn = &Txn{b.ProducerID, b.ProducerEpoch, r.Guard}
	}
	if g != nil {
		s.settle(g)
	}
	s.answer(r, resp)
}

// propose takes over an offset of a producer's open transaction.
func (g *Group) propose(producer int64, tp topicPartition, c *commit) {
	g.s.commits++
	c.order = g.s.commits
	if g.pending[producer] == nil {
		g.pending[producer] = map[topicPartition]*commit{}
	}
	g.pending[producer][tp] = c
	index(g.s.byProducer, producer, g)
}

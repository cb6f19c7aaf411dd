package check

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func (s *scribe) id() string    { return fmt.Sprintf("check-%s-%d", s.w.Topic, s.n) }
func (s *scribe) group() string { return s.id() }

// move commits m in the transaction that is under way.
func (s *scribe) move(ctx context.Context, m *Moved) error {
	ctx, cancel := context.WithTimeout(ctx, s.w.Timeout)
	defer cancel()
	id, epoch, err := s.client.ProducerID(ctx)
	if err != nil {
		return err
	}
	// Who knows version 5 of TxnOffsetCommit need not announce the group, and may.
	if !s.latest() || s.rnd.IntN(2) == 0 {
		req := kmsg.NewPtrAddOffsetsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = s.id(), id, epoch, s.group()
		err := insist(ctx, func() error {
			resp, err := req.RequestWith(ctx, s.client)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		if err != nil {
			return err
		}
	}
	part := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	part.Partition, part.Offset = m.Partition, m.Offset
	topic := kmsg.NewTxnOffsetCommitRequestTopic()
	topic.Topic, topic.Partitions = s.w.Topic, append(topic.Partitions, part)
	if topic.TopicID, err = s.topicID(ctx); err != nil {
		return err
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = s.id(), id, epoch, s.group()
	req.Topics = append(req.Topics, topic)
	return insist(ctx, func() error {
		resp, err := req.RequestWith(ctx, s.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}

// topicID returns the id of the workload's topic, by which TxnOffsetCommit v6 names it.
func (s *scribe) topicID(ctx context.Context) (id [16]byte, err error) {
	err = insist(ctx, func() error {
		topics, err := kadm.NewClient(s.client).ListTopics(ctx, s.w.Topic)
		if err != nil {
			return err
		}
		id = topics[s.w.Topic].ID
		return topics.Error()
	})
	return id, err
}

// latest says whether the client may use the newest versions.
func (s *scribe) latest() bool {
	most, _ := s.client.OptValue(kgo.MaxVersions).(*kversion.Versions)
	if most == nil {
		return true
	}
	v, ok := most.LookupMaxKeyVersion(int16(kmsg.TxnOffsetCommit))
	return ok && v >= 5
}

// look notes what the group has now that the transaction of m has ended. A broker
// that does not say it in time breaks a promise, too: m then has what is never true.
func (s *scribe) look(ctx context.Context, m *Moved) {
	ctx, cancel := context.WithTimeout(ctx, 3*s.w.Timeout)
	defer cancel()
	m.Looked, m.Seen = true, -2
	_ = insist(ctx, func() error {
		found, err := kadm.NewClient(s.client).FetchOffsets(kadm.RequireStable(ctx), s.group())
		if err == nil {
			err = found.Error()
		}
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return kerr.CoordinatorNotAvailable // it may have been killed just now
		}
		m.Seen = -1
		if o, ok := found.Lookup(s.w.Topic, m.Partition); ok {
			m.Seen = o.At
		}
		return nil
	})
}

// insist asks until there is an answer that will not change by itself.
func insist(ctx context.Context, ask func() error) error {
	for {
		err := ask()
		if err == nil || !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

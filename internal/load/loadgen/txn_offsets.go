package loadgen

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/checker"
)

// move commits m in the transaction that is under way.
func (w *TxnWriter) move(ctx context.Context, m *checker.Moved) error {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	id, epoch, err := w.client.ProducerID(ctx)
	if err != nil {
		return err
	}
	// Who knows version 5 of TxnOffsetCommit need not announce the group, and may.
	if !w.latest() || w.Rand.IntN(2) == 0 {
		req := kmsg.NewPtrAddOffsetsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = w.ID, id, epoch, w.ID
		err := backoff.Retry(ctx, UntilFinal, func() error {
			resp, err := req.RequestWith(ctx, w.client)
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
	topic.Topic, topic.Partitions = w.Topic, append(topic.Partitions, part)
	if topic.TopicID, err = w.topicID(ctx); err != nil {
		return err
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = w.ID, id, epoch, w.ID
	req.Topics = append(req.Topics, topic)
	return backoff.Retry(ctx, UntilFinal, func() error {
		resp, err := req.RequestWith(ctx, w.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}

// topicID returns the id of the workload's topic, by which TxnOffsetCommit v6 names it.
func (w *TxnWriter) topicID(ctx context.Context) (id [16]byte, err error) {
	err = backoff.Retry(ctx, UntilFinal, func() error {
		topics, err := kadm.NewClient(w.client).ListTopics(ctx, w.Topic)
		if err != nil {
			return err
		}
		id = topics[w.Topic].ID
		return topics.Error()
	})
	return id, err
}

// latest says whether the client may use the newest versions.
func (w *TxnWriter) latest() bool {
	most, _ := w.client.OptValue(kgo.MaxVersions).(*kversion.Versions)
	if most == nil {
		return true
	}
	v, ok := most.LookupMaxKeyVersion(int16(kmsg.TxnOffsetCommit))
	return ok && v >= 5
}

// look notes what the group has now that the transaction of m has ended. A broker
// that does not say it in time breaks a promise, too: m then has what is never true.
func (w *TxnWriter) look(ctx context.Context, m *checker.Moved) {
	ctx, cancel := context.WithTimeout(ctx, 3*w.Timeout)
	defer cancel()
	m.Looked, m.Seen = true, -2
	_ = backoff.Retry(ctx, UntilFinal, func() error {
		found, err := kadm.NewClient(w.client).FetchOffsets(kadm.RequireStable(ctx), w.ID)
		if err == nil {
			err = found.Error()
		}
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return kerr.CoordinatorNotAvailable // it may have been killed just now
		}
		m.Seen = -1
		if o, ok := found.Lookup(w.Topic, m.Partition); ok {
			m.Seen = o.At
		}
		return nil
	})
}

// UntilFinal retries until there is an answer that will not change by itself.
var UntilFinal = backoff.Every(20 * time.Millisecond).Forever().If(func(err error) bool {
	return kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions)
})

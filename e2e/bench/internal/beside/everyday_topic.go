package beside

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/load/loadgen"
)

// checkedTopic starts an application's producers and consumers on one topic. In the end the topic
// must have grown by the acknowledged records, and each consumer must get as many.
type checkedTopic struct {
	app       *application
	name      string
	from      position
	producers []*kgo.Client // that may have records in flight at the end
	acked     atomic.Int64
}

// checked follows the topic of c from now on.
func (a *application) checked(c *client) (*checkedTopic, error) {
	from, err := c.end(a.ctx)
	t := &checkedTopic{app: a, name: c.topic, from: from}
	a.checks = append(a.checks, func() error {
		for _, p := range t.producers {
			if err := p.Flush(a.ctx); err != nil {
				return err
			}
		}
		return c.expect(a.ctx, from, int(t.acked.Load()))
	})
	return t, err
}

var smallValue = make([]byte, 300)

// stamped has the time as its key, which spreads it and tells a consumer its age.
func stamped(topic string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: strconv.AppendInt(nil, time.Now().UnixNano(), 10), Value: smallValue}
}

// flood produces as fast as it goes, in batches of the workload's size.
func (t *checkedTopic) flood(onAck func()) error {
	a := t.app
	values := loadgen.RandomValues(a.Size)
	acked := func(_ *kgo.Record, err error) {
		a.check(err)
		t.acked.Add(1)
		onAck()
	}
	return times(a.Producers, func(int) error {
		sent := 0
		cl, err := a.repeat(func(cl *kgo.Client) error {
			sent++
			cl.Produce(a.ctx, &kgo.Record{Topic: t.name, Value: values(sent)}, acked)
			return nil
		}, kgo.ProducerBatchMaxBytes(int32(a.Batch)), kgo.ProducerLinger(5*time.Millisecond), kgo.MaxBufferedRecords(4000))
		t.producers = append(t.producers, cl)
		return err
	})
}

// senders each wait for their record, and then for pause on average.
func (t *checkedTopic) senders(n int, pause time.Duration, onAck func(sent time.Time)) error {
	return times(n, func(int) error {
		_, err := t.app.repeat(func(cl *kgo.Client) error {
			time.Sleep(rand.N(2*pause + 1))
			defer onAck(time.Now())
			t.acked.Add(1) // or the run fails
			return cl.ProduceSync(t.app.ctx, stamped(t.name)).FirstErr()
		}, kgo.ProducerLinger(0))
		return err
	})
}

// tail reads the records as they arrive.
func (t *checkedTopic) tail(onRecord func(*kgo.Record)) error {
	a, read := t.app, int64(0)
	poll := func(ctx context.Context, cl *kgo.Client) error {
		fetches := cl.PollFetches(ctx)
		read += int64(fetches.NumRecords())
		fetches.EachRecord(onRecord)
		return fetches.Err()
	}
	cl, err := a.repeat(func(cl *kgo.Client) error { return unlessStopped(poll(a.running, cl)) }, kgo.ConsumePartitions(t.from.offsets))
	a.checks = append(a.checks, func() (err error) {
		for read < t.acked.Load() && err == nil {
			err = poll(a.ctx, cl)
		}
		return errors.Join(err, t.expectRead(read))
	})
	return err
}

func (t *checkedTopic) expectRead(read int64) error {
	if acked := t.acked.Load(); read != acked {
		return fmt.Errorf("%d records were acknowledged, and a consumer got %d", acked, read)
	}
	return nil
}

func unlessStopped(err error) error {
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

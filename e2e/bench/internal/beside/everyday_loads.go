package beside

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// applications start the clients of an everyday load. e2e/bench/README.md describes them.
var applications = map[string]func(*application) error{
	"java":         onCheckedTopic(javaClients),
	"stream":       onCheckedTopic(stream),
	"neighbour":    onCheckedTopic(neighbour),
	"blocking":     onCheckedTopic(blocking),
	"services":     onCheckedTopic(services),
	"replay":       onCheckedTopic(replay),
	"commits":      commits,
	"transactions": transactions,
	"exporter":     exporter,
}

func onCheckedTopic(start func(*application, *checkedTopic) error) func(*application) error {
	return func(a *application) error {
		t, err := a.checked(a.client)
		if err != nil {
			return err
		}
		return start(a, t)
	}
}

func stream(a *application, t *checkedTopic) error {
	return errors.Join(t.flood(func() { a.operations.Add(1) }), t.tail(func(*kgo.Record) {}))
}

func neighbour(a *application, busy *checkedTopic) error {
	other := *a.client
	other.topic, other.Partitions = a.topic+"-quiet", 1
	if err := other.createTopic(a.ctx); err != nil {
		return err
	}
	quiet, err := a.checked(&other)
	if err != nil {
		return err
	}
	a.checks = append(a.checks, func() error { return other.deleteTopic(a.ctx) })
	return errors.Join(busy.flood(func() {}), quiet.senders(1, 10*time.Millisecond, a.completed))
}

func blocking(a *application, t *checkedTopic) error { return t.senders(a.Producers, 0, a.completed) }

func services(a *application, t *checkedTopic) error {
	if err := t.senders(a.Producers, 200*time.Millisecond, func(time.Time) {}); err != nil {
		return err
	}
	return times(4, func(int) error {
		return t.tail(func(r *kgo.Record) {
			sent, err := strconv.ParseInt(string(r.Key), 10, 64)
			a.check(err)
			a.completed(time.Unix(0, sent))
		})
	})
}

func replay(a *application, t *checkedTopic) error {
	const oneRecordBytes = 600
	producer, err := a.connect(kgo.ProducerBatchMaxBytes(oneRecordBytes), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer producer.Close()
	for range a.Records {
		producer.Produce(a.ctx, stamped(t.name), func(_ *kgo.Record, err error) { a.check(err) })
	}
	if err := producer.Flush(a.ctx); err != nil {
		return err
	}
	t.acked.Store(int64(a.Records))
	a.loops.Go(func() {
		for a.running.Err() == nil {
			a.check(unlessStopped(replayOnce(a, t)))
		}
	})
	return nil
}

func replayOnce(a *application, t *checkedTopic) error {
	consumer, err := a.connect(kgo.ConsumePartitions(t.from.offsets))
	if err != nil {
		return err
	}
	defer consumer.Close()
	read := int64(0)
	for read < t.acked.Load() {
		fetches := consumer.PollFetches(a.running)
		if err := fetches.Err(); err != nil {
			return err
		}
		read += int64(fetches.NumRecords())
		a.operations.Add(int64(fetches.NumRecords()))
	}
	return t.expectRead(read)
}

func commits(a *application) error {
	return times(a.Groups, func(i int) error {
		group, at := fmt.Sprint(a.topic, "-", i), int64(0)
		a.checks = append(a.checks, func() error {
			stored, err := a.admin.FetchOffsets(a.ctx, group)
			if o, _ := stored.Lookup(a.topic, 0); err == nil && o.At != at {
				err = fmt.Errorf("group %s committed offset %d, and has %d", group, at, o.At)
			}
			return err
		})
		return a.repeatTimed(func(cl *kgo.Client) error {
			at++
			var offsets kadm.Offsets
			for p := range int32(a.Partitions) {
				offsets.AddOffset(a.topic, p, at, -1)
			}
			return kadm.NewClient(cl).CommitAllOffsets(a.ctx, group, offsets)
		}, coordinatorPatience)
	})
}

// coordinatorPatience outlasts the creation of a coordinator's topic, at the short backoff of connect.
var coordinatorPatience = kgo.RequestRetries(1000)

func transactions(a *application) error {
	return times(a.Producers, func(i int) error {
		return a.repeatTimed(func(cl *kgo.Client) error {
			if err := cl.BeginTransaction(); err != nil {
				return err
			}
			if err := cl.ProduceSync(a.ctx, stamped(a.topic), stamped(a.topic), stamped(a.topic), stamped(a.topic)).FirstErr(); err != nil {
				return err
			}
			return cl.EndTransaction(a.ctx, kgo.TryCommit)
		}, kgo.TransactionalID(fmt.Sprint(a.topic, "-", i)), kgo.ProducerLinger(0), coordinatorPatience)
	})
}

func exporter(a *application) error {
	return a.repeatTimed(func(cl *kgo.Client) error {
		request := kmsg.NewPtrMetadataRequest()
		request.Topics = []kmsg.MetadataRequestTopic{{Topic: &a.topic}}
		if _, err := request.RequestWith(a.ctx, cl); err != nil {
			return err
		}
		ends, err := kadm.NewClient(cl).ListEndOffsets(a.ctx, a.topic)
		if err == nil && len(ends[a.topic]) != a.Partitions {
			err = fmt.Errorf("got the ends of %d of %d partitions", len(ends[a.topic]), a.Partitions)
		}
		return errors.Join(err, ends.Error())
	})
}

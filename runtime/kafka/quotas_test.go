package kafka

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
)

// bounded is a server in a bubble whose clients come without a socket, so that
// its clock is the test's.
func bounded(t *testing.T, quota string, value float64, entity ...controller.QuotaEntity) *joint {
	t.Helper()
	t.Cleanup(func() { <-time.After(2 * time.Second) }) // protoactor's throttle ends by itself
	b := brokertest.Start(t)
	s := New(Options{Broker: b, Inside: true})
	t.Cleanup(func() {
		if err := s.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	results, err := b.Catalog.Controller().AlterQuotas(t.Context(), []controller.QuotaAlteration{{Entity: entity, Values: map[string]*float64{quota: &value}}}, false)
	if err != nil || results[0].Err != nil {
		t.Fatal(err, results)
	}
	return &joint{&whole{Server: s, t: t}, s}
}

// speaker is a connection that does not care what it is told.
func (w *joint) speaker() *asker {
	c := w.inside.Connect()
	w.t.Cleanup(func() { c.Close() })
	return &asker{peer: newPeer(w.t, c)}
}

var everyClient = controller.QuotaEntity{Type: "client-id", Default: true}

// A producer that has used up what it may use at once is told to wait, and is not
// read from for so long, whether it waits or not.
func TestAProducerIsHeldToItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate = 1000
		w := bounded(t, "producer_byte_rate", rate, everyClient)
		id := w.topic("orders", 1)
		c := w.speaker()
		began, bytes, waited := time.Now(), 0, time.Duration(0)
		for range 40 {
			req := produceRequest("orders", id, 0, batchOf(strings.Repeat("x", 900)))
			sent := time.Now()
			resp := on[*kmsg.ProduceResponse](c, 13, req)
			if took := time.Since(sent); took < waited {
				t.Fatalf("answered after %v by a server that said %v", took, waited)
			}
			if code := resp.Topics[0].Partitions[0].ErrorCode; code != 0 {
				t.Fatalf("refused with %d", code)
			}
			waited = time.Duration(resp.ThrottleMillis) * time.Millisecond
			bytes += 900
		}
		if took := time.Since(began) + waited; float64(bytes) > rate*(took+quotaWindow).Seconds() || waited == 0 {
			t.Errorf("%d bytes in %v, and what may be used in 10 s, at %d a second", bytes, took, rate)
		}
		if took := time.Since(began); float64(2*bytes) < rate*took.Seconds() {
			t.Errorf("%d bytes took %v at %d a second", bytes, took, rate)
		}
	})
}

func TestAConsumerIsHeldToItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := bounded(t, "consumer_byte_rate", 500, controller.QuotaEntity{Type: "user", Name: "ANONYMOUS"})
		id := w.topic("orders", 1, "retention.ms", "-1")
		c := w.speaker()
		for range 20 {
			on[*kmsg.ProduceResponse](c, 13, produceRequest("orders", id, 0, batchOf(strings.Repeat("x", 1000))))
		}
		began, from := time.Now(), int64(0)
		for from < 20 {
			resp := on[*kmsg.FetchResponse](c, 13, fetchRequest("orders", id, 0, from))
			if code := resp.Topics[0].Partitions[0].ErrorCode; code != 0 {
				t.Fatalf("fetch from %d: %d", from, code)
			}
			got := texts(t, resp.Topics[0].Partitions[0].RecordBatches)
			if len(got) > 6 {
				t.Errorf("%d records of 1000 bytes at once, of 500 bytes a second in 10 s", len(got))
			}
			from += int64(len(got))
		}
		if took := time.Since(began); took < 20*time.Second || took > 45*time.Second {
			t.Errorf("20000 bytes at 500 a second, 5000 of them at once, took %v", took)
		}
	})
}

// What a client has used is told apart from what others have, and by the quota
// that says most of it.
func TestQuotasAreSharedByThoseTheyName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := bounded(t, "request_percentage", 50, everyClient)
		v := 20.0
		if _, err := w.o.Broker.Catalog.Controller().AlterQuotas(t.Context(), []controller.QuotaAlteration{{
			Entity: []controller.QuotaEntity{{Type: "user", Default: true}}, Values: map[string]*float64{"producer_byte_rate": &v},
		}}, false); err != nil {
			t.Fatal(err)
		}
		q, image, now := NewQuotas(), w.cluster.image(), time.Now()
		a, b := &client{id: "a", principal: "User:u"}, &client{id: "b", principal: "User:u"}
		for _, step := range []struct {
			what   string
			quota  string
			client *client
			amount float64
			after  time.Duration
			want   time.Duration
		}{
			{"half a processor for 10 s", requestPercent, a, 5, 0, 0},
			{"another second of it", requestPercent, a, 1, 0, 2 * time.Second},
			{"another client", requestPercent, b, 5, 0, 0},
			{"when a second is worked off", requestPercent, a, 0, 2 * time.Second, 0},
			{"200 bytes of a user", producerRate, a, 200, 0, 0},
			{"20 more by his other client", producerRate, b, 20, 0, time.Second},
			{"no quota", consumerRate, a, 1e12, 0, 0},
		} {
			now = now.Add(step.after)
			if got := q.charge(image, step.quota, step.client, step.amount, now); got != step.want {
				t.Errorf("%s: wait %v, want %v", step.what, got, step.want)
			}
		}
	})
}

// A server that stops does not wait for clients that it has muted.
func TestAMutedClientDoesNotHoldUpTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := bounded(t, "producer_byte_rate", 1, everyClient)
		id := w.topic("orders", 1)
		c := w.speaker()
		if resp := on[*kmsg.ProduceResponse](c, 13, produceRequest("orders", id, 0, batchOf(strings.Repeat("x", 5000)))); resp.ThrottleMillis < 1000_000 {
			t.Errorf("told to wait %d ms", resp.ThrottleMillis)
		}
		go func() { _, _ = c.Conn.Write([]byte{0}) }() // it does not listen
		synctest.Wait()
		began := time.Now()
		if err := w.inside.Close(t.Context()); err != nil || time.Since(began) > time.Second {
			t.Errorf("the end took %v: %v", time.Since(began), err)
		}
	})
}

// Who makes and deletes more partitions than the quota allows is refused, or told to
// wait where it cannot know of that.
func TestChangesOfPartitionsAreHeldToTheirRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := bounded(t, "controller_mutation_rate", 1, everyClient) // 10 at once
		c := w.speaker()
		create := func(version int16, name string, partitions int32) (code int16, wait int32) {
			req := kmsg.NewPtrCreateTopicsRequest()
			topic := kmsg.NewCreateTopicsRequestTopic()
			topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, 1
			req.Topics, req.TimeoutMillis = append(req.Topics, topic), 10_000
			resp := on[*kmsg.CreateTopicsResponse](c, version, req)
			return resp.Topics[0].ErrorCode, resp.ThrottleMillis
		}
		for _, step := range []struct {
			version    int16
			name       string
			partitions int32
			code       int16
			wait       int32
		}{
			{7, "a", 8, 0, 0},
			{7, "a", 100, kerr.TopicAlreadyExists.Code, 0}, // costs nothing
			{5, "a", 100, kerr.TopicAlreadyExists.Code, 0},
			{7, "b", 5, 0, 0},
			{7, "c", 1, kerr.ThrottlingQuotaExceeded.Code, 3000},
			{7, "c", 1, 0, 0}, // after the wait
			{5, "d", 4, 0, 5000},
		} {
			if code, wait := create(step.version, step.name, step.partitions); code != step.code || wait != step.wait {
				t.Errorf("v%d %s with %d partitions: code %d, wait %d ms, want %d, %d ms", step.version, step.name, step.partitions, code, wait, step.code, step.wait)
			}
		}
		more := kmsg.NewPtrCreatePartitionsRequest()
		more.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "d", Count: 6}}
		more.TimeoutMillis = 10_000
		if resp := on[*kmsg.CreatePartitionsResponse](c, 3, more); resp.Topics[0].ErrorCode != 0 {
			t.Errorf("more partitions: %d", resp.Topics[0].ErrorCode)
		}
		name := "a"
		gone := kmsg.NewPtrDeleteTopicsRequest()
		gone.Topics, gone.TimeoutMillis = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}, 10_000
		if resp := on[*kmsg.DeleteTopicsResponse](c, 6, gone); resp.Topics[0].ErrorCode != kerr.ThrottlingQuotaExceeded.Code || resp.ThrottleMillis != 2000 {
			t.Errorf("delete: code %d, wait %d ms", resp.Topics[0].ErrorCode, resp.ThrottleMillis)
		}
		if _, there := w.cluster.image().Topic("a"); !there {
			t.Error("the topic is gone")
		}
		if resp := on[*kmsg.DeleteTopicsResponse](c, 6, gone); resp.Topics[0].ErrorCode != 0 {
			t.Errorf("delete later: %d", resp.Topics[0].ErrorCode)
		}
	})
}

func TestTopicsOfADefaultSizeAreCountedByTheirPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := bounded(t, "controller_mutation_rate", 1, everyClient) // 10 at once
		w.SetAutoCreate(true)
		c := w.speaker()
		create := kmsg.NewPtrCreateTopicsRequest()
		create.Topics, create.TimeoutMillis = []kmsg.CreateTopicsRequestTopic{{Topic: "a", NumPartitions: -1, ReplicationFactor: -1}}, 10_000
		if resp := on[*kmsg.CreateTopicsResponse](c, 7, create); resp.Topics[0].ErrorCode != 0 || resp.ThrottleMillis != 0 {
			t.Errorf("4 partitions: %+v", resp)
		}
		look := metadataRequest("a", "b", "c")
		look.AllowAutoTopicCreation = true
		for _, want := range []int32{2000, 0} {
			resp := on[*kmsg.MetadataResponse](c, 12, look)
			if resp.ThrottleMillis != want || len(resp.Topics[2].Partitions) != 4 {
				t.Errorf("8 more, by asking for them: wait %d ms, want %d; %+v", resp.ThrottleMillis, want, resp.Topics[2])
			}
		}
	})
}

func TestConnectionsOfAnAddressAreHeldToTheirRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := bounded(t, "connection_creation_rate", 2, controller.QuotaEntity{Type: "ip", Name: "10.0.0.1"}) // 20 at once
		taken := func(host string) (n int) {
			for range 100 {
				if !w.throttler.tooFast(host) {
					n++
				}
			}
			return n
		}
		if n := taken("10.0.0.1"); n != 21 {
			t.Errorf("%d connections at once", n)
		}
		time.Sleep(5 * time.Second)
		if n := taken("10.0.0.1"); n != 10 {
			t.Errorf("%d connections after 5 s at 2 a second", n)
		}
		if n := taken("10.0.0.2"); n != 100 {
			t.Errorf("%d connections of an address without a quota", n)
		}
	})
}

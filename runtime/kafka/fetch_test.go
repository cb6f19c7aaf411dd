package kafka

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Epochs of fetch sessions.
const (
	initialEpoch = 0
	finalEpoch   = -1
)

func mustProduce(w *whole, topic string, id [16]byte, partition int32, texts ...string) {
	w.t.Helper()
	resp := ask[*kmsg.ProduceResponse](w, 9, produceRequest(topic, id, partition, batchOf(texts...)))
	if code := resp.Topics[0].Partitions[0].ErrorCode; code != 0 {
		w.t.Fatal(kerr.ErrorForCode(code))
	}
}

func TestAParkedFetchIsAnsweredByTheNextProduce(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	c := w.client()
	req := fetchRequest("orders", id, 0, 0)
	req.MaxWaitMillis = 60_000
	c.write(12, req)
	mustProduce(w, "orders", id, 0, "late")
	resp := read[*kmsg.FetchResponse](c, 12, req)
	if got := texts(t, resp.Topics[0].Partitions[0].RecordBatches); !slices.Equal(got, []string{"0 late"}) {
		t.Fatalf("got %q", got)
	}
}

// parkFetch returns the server's side of a fetch that waits for minutes. c is the only client.
func parkFetch(w *whole, c *asker) *request {
	w.t.Helper()
	req := fetchRequest("orders", w.topic("orders", 1), 0, 0)
	req.SessionEpoch, req.MaxWaitMillis = initialEpoch, 1<<30
	c.write(12, req)
	// The consumer actor opens the session and parks the fetch in one step.
	if !within(func() bool { return w.memory.sessions.Stats().Used > 0 }) {
		w.t.Fatal("the fetch has not reached its actor")
	}
	w.mu.Lock()
	conn := slices.Collect(maps.Keys(w.conns))[0]
	w.mu.Unlock()
	conn.mu.Lock()
	defer conn.mu.Unlock()
	if len(conn.queue) != 1 || conn.queue[0].answered {
		w.t.Fatal("the fetch is not parked")
	}
	return conn.queue[0]
}

func TestAParkedFetchEndsWithItsConnection(t *testing.T) {
	for name, end := range map[string]func(context.Context, *whole, *asker) error{
		"the client closes": func(_ context.Context, _ *whole, c *asker) error { return c.Close() },
		"the server closes": func(ctx context.Context, w *whole, _ *asker) error { return w.Close(ctx) },
	} {
		t.Run(name, func(t *testing.T) {
			w := startWhole(t)
			c := w.client()
			parked := parkFetch(w, c)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if err := end(ctx, w, c); err != nil {
				t.Fatalf("close: %v", err)
			}
			released := func() bool {
				parked.conn.mu.Lock()
				defer parked.conn.mu.Unlock()
				return parked.answered && parked.conn.memory == 0
			}
			if !within(released) {
				t.Fatal("the fetch is still parked, or holds its memory")
			}
			if !within(func() bool { return w.Figures().Connections == 0 && w.memory.sessions.Stats().Used == 0 }) {
				t.Errorf("%+v, sessions %+v; want no connection and no session", w.Figures(), w.memory.sessions.Stats())
			}
		})
	}
}

func TestASessionTellsWhatIsNew(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 3)
	for version := int16(7); version <= 18; version++ {
		c := w.client()
		end := ask[*kmsg.FetchResponse](w, version, endOf(w, "orders", id))
		var ends []int64
		for _, p := range end.Topics[0].Partitions {
			ends = append(ends, p.HighWatermark)
		}
		all := fetchRequest("orders", id, 0, ends[0])
		all.SessionEpoch, all.MaxWaitMillis, all.MinBytes = initialEpoch, 0, 0
		for i := int32(1); i < 3; i++ {
			p := all.Topics[0].Partitions[0]
			p.Partition, p.FetchOffset = i, ends[i]
			all.Topics[0].Partitions = append(all.Topics[0].Partitions, p)
		}
		first := on[*kmsg.FetchResponse](c, version, all)
		if first.ErrorCode != 0 || first.SessionID == 0 || len(first.Topics[0].Partitions) != 3 {
			t.Fatalf("v%d: the session begins with %+v", version, first)
		}
		next := kmsg.NewPtrFetchRequest()
		next.SessionID, next.SessionEpoch, next.MinBytes, next.MaxBytes = first.SessionID, 1, 0, 1<<20
		if resp := on[*kmsg.FetchResponse](c, version, next); resp.ErrorCode != 0 || len(resp.Topics) != 0 {
			t.Fatalf("v%d: nothing has changed, but: %+v", version, resp)
		}
		mustProduce(w, "orders", id, 1, "new")
		next.SessionEpoch, next.MinBytes, next.MaxWaitMillis = 2, 1, 60_000
		resp := on[*kmsg.FetchResponse](c, version, next)
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 || resp.Topics[0].Partitions[0].Partition != 1 || len(resp.Topics[0].Partitions[0].RecordBatches) == 0 {
			t.Fatalf("v%d: one partition has news, but: %+v", version, resp)
		}
		next.MaxWaitMillis = 0
		if resp := on[*kmsg.FetchResponse](c, version, next); resp.ErrorCode != kerr.InvalidFetchSessionEpoch.Code {
			t.Fatalf("v%d: an epoch that was used: %v", version, kerr.ErrorForCode(resp.ErrorCode))
		}
		next.SessionEpoch = 3
		forget := kmsg.NewFetchRequestForgottenTopic()
		forget.Topic, forget.TopicID, forget.Partitions = "orders", id, []int32{1}
		next.ForgottenTopics = append(next.ForgottenTopics, forget)
		if resp := on[*kmsg.FetchResponse](c, version, next); resp.ErrorCode != 0 || len(resp.Topics) != 0 {
			t.Fatalf("v%d: of a forgotten partition: %+v", version, resp)
		}
		next.SessionEpoch, next.ForgottenTopics = finalEpoch, nil
		if resp := on[*kmsg.FetchResponse](c, version, next); resp.ErrorCode != 0 || resp.SessionID != 0 {
			t.Fatalf("v%d: the end of the session: %+v", version, resp)
		}
		next.SessionEpoch = 4
		if resp := on[*kmsg.FetchResponse](c, version, next); resp.ErrorCode != kerr.FetchSessionIDNotFound.Code {
			t.Fatalf("v%d: an ended session: %v", version, kerr.ErrorForCode(resp.ErrorCode))
		}
	}
	if n := w.memory.sessions.Stats().Used; n != 0 {
		t.Errorf("sessions of %d bytes are left", n)
	}
}

// endOf is a fetch of the three partitions of topic that has no session and
// tells their ends.
func endOf(_ *whole, topic string, id [16]byte) *kmsg.FetchRequest {
	req := fetchRequest(topic, id, 0, 0)
	req.MinBytes, req.MaxWaitMillis, req.MaxBytes = 0, 0, 1
	for i := int32(1); i < 3; i++ {
		p := req.Topics[0].Partitions[0]
		p.Partition = i
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return req
}

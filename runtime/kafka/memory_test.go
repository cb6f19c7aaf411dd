package kafka

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// within polls for a state of the server that no event announces.
func within(holds func() bool) bool {
	for end := time.Now().Add(30 * time.Second); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

func allReleased(s *Server) bool {
	return within(func() bool { return s.memory.free() == s.memory.limit })
}

// piped is a connection without socket buffers: what it does not read stays in the server.
func piped(t testing.TB, s *Server) *asker {
	c := s.Connect()
	t.Cleanup(func() { _ = c.Close() })
	return &asker{peer: newPeer(t, c)}
}

// backlog fills three partitions with 900 kB each, and returns a fetch for all of it.
func backlog(w *whole) *kmsg.FetchRequest {
	id := w.topic("orders", 3)
	req := fetchRequest("orders", id, 0, 0)
	req.MaxBytes = 50 << 20
	first := req.Topics[0].Partitions[0]
	req.Topics[0].Partitions = nil
	for p := range int32(3) {
		for i := range 9 {
			mustProduce(w, "orders", id, p, strings.Repeat(string(rune('a'+9*int(p)+i)), 100_000))
		}
		first.Partition = p
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, first)
	}
	return req
}

func TestStalledConsumersHoldNoRecordsAndLoseNone(t *testing.T) {
	tier.Slow(t)
	w := startWhole(t, func(o *Options) { o.Limits.Memory = 64 << 20 })
	req := backlog(w)
	var logs [3][]byte
	for p := range logs {
		one := fetchRequest("orders", req.Topics[0].TopicID, int32(p), 0)
		logs[p] = ask[*kmsg.FetchResponse](w, 12, one).Topics[0].Partitions[0].RecordBatches
	}
	wantRecords := func(resp *kmsg.FetchResponse) {
		t.Helper()
		for p, got := range resp.Topics[0].Partitions {
			if p == 0 && len(got.RecordBatches) == 0 || !bytes.HasPrefix(logs[p], got.RecordBatches) {
				t.Fatalf("partition %d: %d bytes that are not the log's", p, len(got.RecordBatches))
			}
		}
	}
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	stalled := make([]*asker, 100)
	for i := range stalled {
		stalled[i] = piped(t, w.Server)
		stalled[i].write(12, req)
	}
	wantRecords(ask[*kmsg.FetchResponse](w, 12, req))
	if !within(func() bool { return w.memory.spills.Load() >= 100 }) || !allReleased(w.Server) {
		t.Fatalf("stalled consumers keep their memory: %+v", w.memory.Stats())
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if grown := int64(after.HeapAlloc) - int64(before.HeapAlloc); grown > 64<<20 {
		t.Errorf("the heap grew by %d bytes for 270 MB of responses, more than the budget", grown)
	}
	for _, c := range stalled {
		wantRecords(read[*kmsg.FetchResponse](c, 12, req))
	}
}

func TestAResponseIsSpilledAtAnyPosition(t *testing.T) {
	tier.Medium(t)
	w := startWhole(t)
	req := backlog(w)
	whole := w.client()
	whole.write(12, req)
	want, err := whole.frame()
	if err != nil {
		t.Fatal(err)
	}
	pressure := w.memory.fetch.Lease()
	pressure.Resize(w.memory.fetch.Stats().Limit/2 + 1)
	defer pressure.Release()
	for _, first := range []int{1, 30, 70, 250_000, 900_750, len(want) - 2000} {
		c, got := piped(t, w.Server), make([]byte, lengthSize+len(want))
		spills := w.memory.spills.Load()
		c.write(12, req)
		_, err := io.ReadFull(c.Conn, got[:first])
		if err != nil || !within(func() bool { return w.memory.spills.Load() > spills }) {
			t.Fatalf("not spilled after %d bytes: %v", first, err)
		}
		if _, err := io.ReadFull(c.Conn, got[first:]); err != nil || !bytes.Equal(got[lengthSize:], want) {
			t.Errorf("spilled after %d bytes, the response differs: %v", first, err)
		}
	}
}

func TestASpilledResponseNeedsItsRecordsInTheLog(t *testing.T) {
	w := startWhole(t, func(o *Options) { o.Limits.Memory = 1 << 20 })
	id := w.topic("orders", 1)
	mustProduce(w, "orders", id, 0, "first", strings.Repeat("x", 200_000))
	req := fetchRequest("orders", id, 0, 1)
	early, late := piped(t, w.Server), piped(t, w.Server)
	early.write(12, req)
	late.write(12, req)
	ref, err := w.o.Broker.Catalog.Partition(partition.ID{Topic: "orders"})
	if err != nil || !within(func() bool { return w.memory.spills.Load() == 2 }) {
		t.Fatalf("not spilled: %v", err)
	}
	trim := func(to record.Offset) {
		done := make(chan error, 1)
		ref.DeleteRecords(to, func(_ record.Offset, err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	trim(1) // inside the batch
	if got := read[*kmsg.FetchResponse](early, 12, req).Topics[0].Partitions[0].RecordBatches; record.Batch(got).Validate() != nil {
		t.Errorf("got %d bytes that are not the batch", len(got))
	}
	trim(2)
	late.wantClosed()
}

// bubbled is a server without a broker, for a synctest bubble.
func bubbled(t *testing.T, budget int64, rows ...api) *Server {
	s := New(Options{Limits: Limits{Memory: budget}, Inside: true, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	s.apis = newAPIs(append(served(s.handlers), rows...))
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s
}

// swallow is a Produce that answers at once.
var swallow = api{key: produceKey, min: 3, max: 13, name: "Produce", maxBytes: sizeMax, pooled: true, handle: func(r *request) {
	r.freeFrame()
	r.answer(kmsg.NewPtrProduceResponse())
}}

func TestFramesLargerThanTheBudgetAreServedInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := bubbled(t, 2<<20, swallow)
		frame := rawRequest(produceKey, 8, 1, make([]byte, 3<<20))
		answered := make(chan error)
		for range 20 {
			c := piped(t, s)
			go func() {
				for at := 0; at < len(frame); at += 1 << 18 {
					_, _ = c.Write(frame[at:min(at+1<<18, len(frame))])
					time.Sleep(200 * time.Millisecond)
					if pool := s.memory.produce.Stats(); pool.Used > pool.Limit+int64(len(frame)) {
						t.Errorf("%+v: exceeded by more than one frame", pool)
					}
				}
				_, err := c.frame()
				answered <- err
			}()
		}
		for range 20 {
			if err := <-answered; err != nil {
				t.Errorf("a producer that had to wait: %v", err)
			}
		}
	})
}

func TestAStalledSenderIsClosedOnlyWhenOthersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := bubbled(t, 2<<20, swallow)
		frame := rawRequest(produceKey, 8, 1, make([]byte, 3<<20))
		stalled, healthy, other := piped(t, s), piped(t, s), piped(t, s)
		stalled.send(frame[:2<<20])
		time.Sleep(20 * time.Second)
		if n := s.Figures().Connections; n != 3 {
			t.Fatalf("%d connections are left though nobody waits", n)
		}
		began := time.Now()
		on[*kmsg.ApiVersionsResponse](other, 0, versions(0))
		if time.Since(began) > 0 {
			t.Error("a small request had to wait")
		}
		healthy.send(frame)
		healthy.answer()
		if waited := time.Since(began); waited > 2*stallWindow {
			t.Errorf("the healthy producer waited %v", waited)
		}
		stalled.wantClosed()
	})
}

func TestUnreadListingsAreBoundedAndDoNotBlockOthersForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listing := kmsg.ListGroupsResponse{Groups: slices.Repeat([]kmsg.ListGroupsResponseGroup{{Group: strings.Repeat("g", 30_000)}}, 25)}
		s := bubbled(t, 32<<20, api{key: 16, max: 5, name: "ListGroups", maxBytes: sizeSmall, handle: func(r *request) {
			if pool := r.conn.server.memory.responses.Stats(); pool.Used > pool.Limit+1<<20 {
				t.Errorf("%+v: exceeded by more than one response", pool)
			}
			resp := listing
			r.answer(&resp)
		}})
		req := kmsg.NewPtrListGroupsRequest()
		req.Version = 4
		for range 10 {
			piped(t, s).send(bytes.Repeat(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1), 50))
		}
		synctest.Wait()
		began := time.Now()
		on[*kmsg.ListGroupsResponse](piped(t, s), 4, req)
		if waited := time.Since(began); waited > 5*stallWindow || s.memory.Stats().Evictions == 0 {
			t.Errorf("served after %v, with %+v", waited, s.memory.Stats())
		}
	})
}

func TestRepeatingATopicDoesNotMultiplyTheResponse(t *testing.T) {
	w := startWhole(t)
	w.topic("orders", 2)
	req := kmsg.NewPtrMetadataRequest()
	for range 10_000 {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: kmsg.StringPtr("orders")})
	}
	if n := len(ask[*kmsg.MetadataResponse](w, 9, req).Topics); n == 0 || n > repeatsKept {
		t.Errorf("the topic is described %d times", n)
	}
}

func TestFetchSessionsStayWithinTheirPool(t *testing.T) {
	w := startWhole(t, func(o *Options) { o.Limits.Memory = 16 << 20 })
	req := kmsg.NewPtrFetchRequest()
	req.SessionEpoch = initialEpoch
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "orders"}}
	for p := range int32(2000) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.FetchRequestTopicPartition{Partition: p})
	}
	c := w.client()
	first := on[*kmsg.FetchResponse](c, 12, req)
	if second := ask[*kmsg.FetchResponse](w, 12, req); first.SessionID == 0 || second.ErrorCode != 0 || second.SessionID != 0 {
		t.Fatalf("sessions %d and %d (code %d), want room for only one", first.SessionID, second.SessionID, second.ErrorCode)
	}
	req.SessionID, req.SessionEpoch, req.Topics[0].Topic = first.SessionID, 1, "more"
	if code := on[*kmsg.FetchResponse](c, 12, req).ErrorCode; code != kerr.FetchSessionIDNotFound.Code || w.memory.sessions.Stats().Used != 0 {
		t.Errorf("a session that outgrows the pool: code %d, %+v", code, w.memory.sessions.Stats())
	}
}

func TestLinksTakeTheirPoolFromProduceAndFetch(t *testing.T) {
	m := newMemory(64 << 20)
	before := m.produce.Limit() + m.fetch.Limit()
	m.MakeRoomForLinks()
	if after := m.produce.Limit() + m.fetch.Limit() + m.Links().Limit(); after != before {
		t.Errorf("the three pools have %d bytes, want %d", after, before)
	}
}

func TestTheBudgetBoundsConnections(t *testing.T) {
	s := New(Options{Limits: Limits{Memory: 3 * budgetPerConnection}})
	for i := range 4 {
		if _, ok := connectFrom(t, s, "192.0.2.1"); ok != (i < 3) {
			t.Errorf("connection %d: admitted is %v", i, ok)
		}
	}
}

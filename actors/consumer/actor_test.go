package consumer_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/membudget"
)

// stage is a node with one partition, and room for two fetch sessions.
type stage struct {
	*partitiontest.Node
	t      *testing.T
	log    partition.Ref
	memory *membudget.Pool
	budget *consumer.SessionBudget
}

func inBubble(t *testing.T, test func(*testing.T, *stage)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(2 * time.Second) }) // for protoactor's dead-letter throttle
		s := &stage{Node: partitiontest.New(t), t: t, memory: membudget.NewPool(1 << 20)}
		s.log, s.budget = s.Partition(partition.ID{Topic: "t"}, [16]byte{1}), consumer.NewSessionBudget(2, s.memory)
		test(t, s)
	})
}

// connection is the other side of a consumer actor.
type connection struct {
	consumer.Ref
	log     partition.Ref
	replies chan *consumer.Reply
	ended   chan error
}

func (s *stage) connect() *connection {
	c := &connection{log: s.log, replies: make(chan *consumer.Reply, 8), ended: make(chan error, 1)}
	var err error
	c.Ref, err = consumer.Spawn(s, s.Tree, consumer.Env{}, consumer.Spec{Sessions: s.budget, Ended: func(err error) { c.ended <- err }})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Stop)
	return c
}

func (c *connection) Locate(p *consumer.Part, w *consumer.Want) {
	if p.Topic.Name == "panic" {
		panic("on purpose")
	}
	w.Ref = c.log
}

func (c *connection) Ready(r *consumer.Reply) { c.replies <- r }

func (c *connection) poll(topic string, session, epoch int32, wait time.Duration) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	req := &kmsg.FetchRequest{Version: 12, SessionID: session, SessionEpoch: epoch}
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	c.Poll(consumer.Poll{ClientID: "app", Request: req, Handler: c, Options: consumer.Options{MinBytes: 1, MaxBytes: 1 << 20, Wait: wait}})
	synctest.Wait()
}

// fetch does not wait for records.
func (c *connection) fetch(session, epoch int32) (id int32, err error) {
	c.poll("t", session, epoch, 0)
	r := <-c.replies
	defer r.Free()
	return r.SessionID, kerr.ErrorForCode(r.Code)
}

func TestALongPollEndsWithItsTimeWithRecordsOrWithADrain(t *testing.T) {
	inBubble(t, func(t *testing.T, s *stage) {
		c, began := s.connect(), time.Now()
		c.poll("t", 0, -1, time.Second)
		if (<-c.replies).Free(); time.Since(began) != time.Second {
			t.Errorf("waited %v, want 1s", time.Since(began))
		}

		drained := s.connect()
		drained.poll("t", 0, -1, time.Hour)
		drained.Drain()
		drained.poll("t", 0, -1, time.Hour)
		if n := len(drained.replies); n != 2 {
			t.Errorf("%d replies to the polls before and after a drain, want 2", n)
		}

		c.poll("t", 0, -1, time.Hour)
		produce(t, s.log, batch("a", "b"))
		r := <-c.replies
		size := len(r.Read()[0].Records)
		r.Free()
		synctest.Wait()
		p, err := s.Tree.Get("consumer/1")
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Client; time.Since(began) > time.Minute || got.ID != "app" || got.Topics[0] != "t" || got.Records != 2 || got.Bytes != int64(size) {
			t.Errorf("after %v and %d bytes the tree shows %+v", time.Since(began), size, got)
		}
	})
}

func TestASessionServesOneRequestAtATimeOnItsOwnConnection(t *testing.T) {
	inBubble(t, func(t *testing.T, s *stage) {
		c := s.connect()
		id, _ := c.fetch(0, 0)
		if _, err := s.connect().fetch(id, 1); !errors.Is(err, kerr.FetchSessionIDNotFound) {
			t.Errorf("on another connection: %v", err)
		}
		c.poll("t", id, 1, 0)
		unreleased := <-c.replies
		if _, err := c.fetch(id, 2); !errors.Is(err, kerr.InvalidFetchSessionEpoch) {
			t.Errorf("before the last reply is released: %v", err)
		}
		unreleased.Free()
		if got, err := c.fetch(id, 2); err != nil || got != id {
			t.Errorf("afterwards: session %d, want %d: %v", got, id, err)
		}
	})
}

func TestAFullCacheOfSessionsMakesRoomOnlyForThoseOutOfUse(t *testing.T) {
	inBubble(t, func(t *testing.T, s *stage) {
		idle, active, late := s.connect(), s.connect(), s.connect()
		a, _ := idle.fetch(0, 0)
		b, _ := active.fetch(0, 0)
		if a == 0 || b == 0 || a == b {
			t.Fatal("two sessions have no ids of their own")
		}
		time.Sleep(5 * time.Minute)
		if _, err := active.fetch(b, 1); err != nil {
			t.Fatalf("a session ended though nobody needed its room: %v", err)
		}
		if id, _ := late.fetch(0, 0); id != 0 {
			t.Fatal("a third one is kept")
		}
		time.Sleep(time.Minute)
		if id, _ := late.fetch(0, 0); id == 0 {
			t.Fatal("an old one does not make room")
		}
		if _, err := active.fetch(b, 2); err != nil {
			t.Fatalf("the session in use: %v", err)
		}
	})
}

func TestAnActorThatEndsAnswersItsPollsAndFreesItsSessions(t *testing.T) {
	for _, how := range []string{"kill", "panic"} {
		inBubble(t, func(t *testing.T, s *stage) {
			c := s.connect()
			c.poll("t", 0, 0, time.Hour)
			if how == "panic" {
				c.poll("panic", 0, 0, time.Hour)
			} else if err := s.Tree.Kill("consumer/1", "test"); err != nil {
				t.Fatal(err)
			}
			if err := <-c.ended; errors.Is(err, supervise.ErrStopped) != (how == "kill") {
				t.Errorf("%s: ended with %v", how, err)
			}
			c.poll("t", 0, 0, time.Hour)
			if want := map[string]int{"kill": 2, "panic": 3}[how]; len(c.replies) != want || s.memory.Stats().Used != 0 {
				t.Errorf("%s: %d replies, want %d; sessions hold %d bytes", how, len(c.replies), want, s.memory.Stats().Used)
			}
			for range len(c.replies) {
				r := <-c.replies
				if r.Free(); r.Code == 0 {
					t.Errorf("%s: a reply has no error", how)
				}
			}
			for range 2 {
				if id, _ := s.connect().fetch(0, 0); id == 0 {
					t.Errorf("%s: a session slot has leaked", how)
				}
			}
		})
	}
}

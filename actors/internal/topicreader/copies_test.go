package topicreader

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeCopy has the broker describe orders as a link's copy, unless an error is stored in the result.
func (c *cluster) describeCopy() *atomic.Pointer[kerr.Error] {
	refusal := new(atomic.Pointer[kerr.Error])
	c.fake.ControlKey(kmsg.DescribeConfigs.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		asked := request.(*kmsg.DescribeConfigsRequest).Resources[0]
		if asked.ResourceName != "orders" {
			return nil, nil, false
		}
		resource := kmsg.DescribeConfigsResponseResource{ResourceName: "orders"}
		if err := refusal.Load(); err != nil {
			resource.ErrorCode = err.Code
		} else {
			resource.Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: asked.ConfigNames[0], Value: new(`{"partitions":3,"copy":{"created":1}}`)}}
		}
		response := request.ResponseKind().(*kmsg.DescribeConfigsResponse)
		response.Resources = append(response.Resources, resource)
		return response, nil, true
	})
	return refusal
}

func TestRecordsAreNotDeliveredWhileTheirCopyIsUnknown(t *testing.T) {
	c := newCluster(t)
	refusal := c.describeCopy()
	s := c.open(c.node())
	refusal.Store(kerr.TopicAuthorizationFailed) // an answer, unlike the next
	c.produce(0, "a0")
	c.deliver(s, "a0")
	c.check(commit(s, "file", "one"))

	refusal.Store(kerr.UnknownTopicOrPartition)
	c.produce(0, "a1")
	s.Await(c.ctx)
	var b Batch
	if s.Peek(&b, 1); b.Records > 0 || s.Context().Err() == nil {
		t.Errorf("got %d records of an unknown copy; want none, and the end of the session", b.Records)
	}
	if next, err := c.node().Open(c.ctx, c.ctx); err == nil {
		next.Close()
		t.Error("a session resumes in an unknown copy")
	}
	refusal.Store(nil)
	c.deliver(c.open(c.node()), "a1")
}

func TestATopicWithoutAPositionIsReadBeforeAllBrokersKnowIt(t *testing.T) {
	c := newCluster(t)
	c.describeCopy().Store(kerr.UnknownTopicOrPartition)
	c.produce(0, "a0")
	c.deliver(c.open(c.node()), "a0")
}

func TestALowerLeaderEpochShowsThatAnEarlierReleaseHasReadIntoANewCopy(t *testing.T) {
	key := source{}.offsetKey()
	values := map[string][]byte{key: decimal(30), startsPrefix + key: []byte(`[{"e":-2},{"f":2,"e":1},{"f":5,"e":1001}]`)}
	if got := crossedCopies(values, "orders", kadm.TopicID{}); got != "" {
		t.Errorf("after a promotion: %s", got)
	}
	values[startsPrefix+key] = []byte(`[{"f":2,"e":1},{"f":5,"e":1001},{"f":20,"e":1}]`)
	if got := crossedCopies(values, "orders", kadm.TopicID{}); !strings.Contains(got, "before offset 20 of partition 0") {
		t.Errorf("after a second copy: %q, want a warning of offset 20", got)
	}
	values[copyKey(kadm.TopicID{})] = decimal(1)
	if got := crossedCopies(values, "orders", kadm.TopicID{}); got != "" {
		t.Errorf("it warns a second time: %s", got)
	}
}

func TestAPositionDoesNotPassATransactionThatIsOpenAfterTheAnchor(t *testing.T) {
	c := newCluster(t)
	s := c.open(c.node())
	anchor := must(c.client.ProduceSync(c.ctx, &kgo.Record{Topic: "orders", Value: []byte("anchor")}).First())
	// At the rollback the source had aborted records at offsets 1 and 2. It has lost those, and reused the offsets.
	producer := c.connect(kgo.TransactionalID("open"))
	c.check(producer.BeginTransaction())
	c.check(producer.ProduceSync(c.ctx, &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders"}).FirstErr())
	shift := topiccopy.Unshifted(3)
	shift.Last = topiccopy.AnchorOf(anchor)

	now := topiccopy.Copy{Created: 2, Mirroring: true}
	now.Earlier = []topiccopy.Earlier{{Created: 1, Shifts: []topiccopy.Shift{shift}}}
	r, _ := now.Relocate(topiccopy.Position{Offset: 3, Copy: 1}, 0)
	starts, err := s.relocate(c.ctx, must(c.admin.ListTopics(c.ctx, "orders"))["orders"], now, map[int32]topiccopy.Relocation{0: r})
	if want := (topiccopy.Start{Offset: 1}); starts[0] != want || err != nil {
		t.Errorf("reading starts at %+v (%v), want %+v", starts[0], err, want)
	}
}

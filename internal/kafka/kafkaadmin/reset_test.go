package kafkaadmin

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// billing returns a cluster whose topic orders has two partitions with 5 records each, in both
// of which the group billing has committed offset 2.
func billing(t *testing.T) (*kfake.Cluster, *kgo.Client) {
	t.Helper()
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders", "clicks"))
	t.Cleanup(cluster.Close)
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	for i := range int32(10) {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: i % 2}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	commit(t, cl, 2)
	return cluster, cl
}

func commit(t *testing.T, cl *kgo.Client, offset int64) {
	t.Helper()
	if err := (Plan{Group: "billing", Moves: []Move{{"orders", 0, -1, offset}, {"orders", 1, -1, offset}}}).Commit(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
}

func TestAResetMovesEachSelectedPartitionOnce(t *testing.T) {
	_, cl := billing(t)
	only := []Selection{{"orders", []int32{1}}, {"clicks", []int32{0}}, {Topic: "orders"}}
	plan, err := Reset{Group: "billing", To: Target{Kind: ToEnd}, Only: only}.Plan(t.Context(), cl)
	if want := []Move{{"orders", 0, 2, 5}, {"orders", 1, 2, 5}, {"clicks", 0, -1, 0}}; err != nil || !slices.Equal(plan.Moves, want) {
		t.Errorf("planned %v, %v; want %v", plan.Moves, err, want)
	}
}

func TestAResetThatCannotBeDoneIsNotPlanned(t *testing.T) {
	_, cl := billing(t)
	for want, r := range map[string]Reset{
		"orders-7 does not exist":      {Group: "billing", Only: []Selection{{"orders", []int32{7}}}},
		"topic absent: UNKNOWN_TOPIC":  {Group: "billing", Only: []Selection{{Topic: "absent"}}},
		"topic gone: UNKNOWN_TOPIC":    {Group: "billing", To: Target{Kind: AsPlanned}, Planned: []Move{{Topic: "gone"}}},
		"orders-0 is named twice":      {Group: "billing", To: Target{Kind: AsPlanned}, Planned: []Move{{"orders", 0, 2, 1}, {"orders", 0, 2, 4}}},
		"no committed offset for":      {Group: "billing", To: Target{FromCommitted, 1}, Only: []Selection{{Topic: "clicks"}}},
		"group nobody: GROUP_ID_NOT_F": {Group: "nobody", MustExist: true, Only: []Selection{{Topic: "orders"}}},
	} {
		if _, err := r.Plan(t.Context(), cl); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", r, err, want)
		}
	}
}

func TestAnUnreadableOffsetIsNotTakenForNone(t *testing.T) {
	cluster, cl := billing(t)
	fetched, err := (&kmsg.OffsetFetchRequest{Group: "billing"}).RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	partition := &fetched.Groups[0].Topics[0].Partitions[0]
	partition.Offset, partition.ErrorCode = -1, kerr.UnknownServerError.Code
	cluster.ControlKey(kmsg.OffsetFetch.Int16(), func(q kmsg.Request) (kmsg.Response, error, bool) {
		fetched.Version = q.GetVersion()
		return fetched, nil, true
	})
	if plan, err := (Reset{Group: "billing", To: Target{Kind: ToCommitted}}).Plan(t.Context(), cl); !errors.Is(err, kerr.UnknownServerError) {
		t.Errorf("planned %v, %v; want the partition's error", plan.Moves, err)
	}
}

func TestACommitAfterThePlanIsNotConfirmed(t *testing.T) {
	_, cl := billing(t)
	previewed := []Move{{"orders", 0, 2, 4}}
	plan, err := Reset{Group: "billing", To: Target{Kind: AsPlanned}, Planned: previewed}.Plan(t.Context(), cl)
	if err := errors.Join(err, plan.Confirm(t.Context(), cl, previewed)); err != nil {
		t.Fatal(err)
	}
	commit(t, cl, 3)
	if err := plan.Confirm(t.Context(), cl, previewed); err == nil || !strings.Contains(err.Error(), "is 3, and was 2") {
		t.Errorf("got %v, want that the preview is out of date", err)
	}
}

func TestAPartialCommitSaysWhatWasNotReset(t *testing.T) {
	_, cl := billing(t)
	err := Plan{Group: "billing", Moves: []Move{{"orders", 0, 2, 4}, {"deleted", 0, 2, 4}}}.Commit(t.Context(), cl)
	if want := "1 of 2 partitions were not reset, among them deleted-0"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

package clientprops_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/topologies/clientprops"
)

// The client chooses among the partitions that have a leader: its choice is no number
// of a partition then.
func TestRecordsWithoutAKeyGoRoundAPartitionWithoutALeader(t *testing.T) {
	fake := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "t"))
	defer fake.Close()
	c, err := clientprops.Read(clientprops.Producer, parse(t, clientprops.Producer, "bootstrap.servers = "+fake.ListenAddrs()[0]))
	if err != nil {
		t.Fatal(err)
	}
	c.Options = append(c.Options, kgo.RecordPartitioner(c.Partitioner()))
	w, err := c.Writer()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), w.Client.SeedBrokers()[0])
	if err != nil {
		t.Fatal(err)
	}
	for i := range metadata.Topics[0].Partitions {
		if p := &metadata.Topics[0].Partitions[i]; p.Partition == 0 {
			p.Leader, p.ErrorCode = -1, kerr.LeaderNotAvailable.Code
		}
	}
	fake.ControlKey(int16(kmsg.Metadata), func(kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		return metadata, nil, true
	})
	for _, r := range records(many(20, 10)...) {
		r.Partition = clientprops.AnyPartition
		if err := w.Write(t.Context(), []*kgo.Record{r})[r]; err != nil || r.Partition == 0 {
			t.Fatalf("a record went to partition %d: %v; want it in 1 or 2", r.Partition, err)
		}
	}
}

package main

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// One of two partitions has no leader: the other one's numbers are told.
func TestTopicsAreToldOfWhereAPartitionHasNoLeader(t *testing.T) {
	c := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"))
	t.Cleanup(c.Close)
	t.Setenv("SLUICE_BOOTSTRAP_SERVER", c.ListenAddrs()[0])
	cl := newKafkaClient(t, kgo.SeedBrokers(c.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for range 7 {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	committed := kadm.Offsets{}
	committed.AddOffset("orders", 0, 3, -1)
	if err := kadm.NewClient(cl).CommitAllOffsets(t.Context(), "billing", committed); err != nil {
		t.Fatal(err)
	}
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = nil
	known, err := q.RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	for i := range known.Topics[0].Partitions {
		if p := &known.Topics[0].Partitions[i]; p.Partition == 1 {
			p.Leader, p.ErrorCode = -1, kerr.LeaderNotAvailable.Code
		}
	}
	var offline atomic.Bool
	c.ControlKey(int16(kmsg.Metadata), func(q kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		answer := *known
		if offline.Load() {
			topic := known.Topics[0]
			topic.Partitions = slices.Clone(topic.Partitions)
			for i := range topic.Partitions {
				topic.Partitions[i].Leader, topic.Partitions[i].ErrorCode = -1, kerr.LeaderNotAvailable.Code
			}
			answer.Topics = []kmsg.MetadataResponseTopic{topic}
		}
		answer.Version = q.GetVersion()
		return &answer, nil, true
	})
	for line, want := range map[string]string{
		"topic list":                                       "orders 2 1 7+",
		"topic list -o json":                               `"offsetsUnknown": true`,
		"group describe billing -o json":                   `"lag": 4, "lagUnknown": true`,
		"group describe billing -o table":                  "lag 4+ TOPIC",
		"topic describe orders":                            "0 0 0 0 0 0 7 -",
		"kafka-get-offsets --topic orders":                 "orders:0:7",
		"group describe billing":                           "orders 0 3 7 4 - - - orders 1 - - - - - ",
		"kafka-consumer-groups --describe --group billing": "billing orders 0 3 7 4 - - - billing orders 1 - - - - - -",
	} {
		var out, errs bytes.Buffer
		if code := run(strings.Fields(line), &out, &errs); code != 0 {
			t.Errorf("sluice %s: exit code %d: %s", line, code, &errs)
		}
		if got := strings.Join(strings.Fields(out.String()), " "); !strings.Contains(got, want) {
			t.Errorf("sluice %s: got\n%s\nwant %q", line, &out, want)
		}
		if n := strings.Count(errs.String(), "without a leader"); strings.Contains(line, "group") && n != 1 {
			t.Errorf("sluice %s: %d warnings, want one: %s", line, n, &errs)
		}
	}
	offline.Store(true)
	for line, want := range map[string]string{"topic list": "orders 2 1 -", "group describe billing": "lag - TOPIC"} {
		var out, errs bytes.Buffer
		code := run(strings.Fields(line), &out, &errs)
		if got := strings.Join(strings.Fields(out.String()), " "); code != 0 || !strings.Contains(got, want) || !strings.Contains(errs.String(), "unknown") {
			t.Errorf("sluice %s without any leader: exit code %d, got\n%s%s\nwant %q and a warning", line, code, &errs, &out, want)
		}
	}
}

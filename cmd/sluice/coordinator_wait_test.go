package main

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestCommandsWaitForACoordinatorThatDoesNotExistYet(t *testing.T) {
	tier.Long(t)
	c := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	t.Cleanup(c.Close)
	t.Setenv("SLUICE_BOOTSTRAP_SERVER", c.ListenAddrs()[0])
	admin := kadm.NewClient(newKafkaClient(t, kgo.SeedBrokers(c.ListenAddrs()...)))
	if err := admin.CommitAllOffsets(t.Context(), "billing", kadm.Offsets{"orders": {0: {}}}); err != nil {
		t.Fatal(err)
	}
	var refusals atomic.Int32
	c.ControlKey(int16(kmsg.FindCoordinator), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
		for _, key := range req.(*kmsg.FindCoordinatorRequest).CoordinatorKeys {
			resp.Coordinators = append(resp.Coordinators, kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, ErrorCode: kerr.CoordinatorNotAvailable.Code})
		}
		return resp, nil, refusals.Add(-1) >= 0
	})
	for _, line := range []string{
		"group seek billing --topic orders --to start",
		"group describe billing -o json",
		"kafka-consumer-groups --describe --group billing",
		"group delete billing --yes",
	} {
		refusals.Store(5)
		var out, errs bytes.Buffer
		if code := run(strings.Fields(line), &out, &errs); code != 0 || !strings.Contains(errs.String(), "for the coordinator") {
			t.Errorf("sluice %s: exit code %d and %q, want 0 after a wait", line, code, &errs)
		}
	}
}

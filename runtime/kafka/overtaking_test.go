package kafka

import (
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

func TestNoBatchOvertakesOneThatTheGatewayHasRefused(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	request := func(producer uint64, sequence uint32, crcFlip byte) kmsg.Request {
		b := batchOf("order")
		binary.BigEndian.PutUint64(b[43:], producer)
		binary.BigEndian.PutUint16(b[51:], 0)
		binary.BigEndian.PutUint32(b[53:], sequence)
		b = sealed(b)
		b[len(b)-1] ^= crcFlip
		return produceRequest("orders", id, 0, b)
	}
	want := func(c *asker, version int16, req kmsg.Request, code int16) {
		t.Helper()
		if p := on[*kmsg.ProduceResponse](c, version, req).Topics[0].Partitions[0]; p.ErrorCode != code {
			t.Fatalf("v%d: the answer is %+v, want the code %d", version, p, code)
		}
	}
	fence := func(kind lineage.FenceKind) {
		if err := w.o.Broker.Catalog.Controller().SetFence(t.Context(), lineage.Fence{Kind: kind}); err != nil {
			t.Fatal(err)
		}
	}
	for _, version := range []int16{12, 13} {
		producer, hasty, orderly, corrupt := uint64(version), w.client(), w.client(), w.client()
		want(corrupt, version, request(producer, 40, 1), kerr.CorruptMessage.Code)
		fence(lineage.Restoring)
		for _, c := range []*asker{hasty, orderly} {
			want(c, version, request(producer, 40, 0), kerr.NotEnoughReplicas.Code)
			want(c, version, request(producer, 41, 0), kerr.NotEnoughReplicas.Code)
		}
		fence("")
		want(corrupt, version, request(producer, 41, 0), kerr.CorruptMessage.Code)
		want(hasty, version, request(producer, 42, 0), kerr.NotEnoughReplicas.Code)
		want(hasty, version, request(producer, 43, 0), kerr.NotEnoughReplicas.Code)
		want(orderly, version, request(producer, 40, 0), 0)
		want(orderly, version, request(producer, 41, 0), 0)
		// The retries went another way, as they do while another node leads.
		want(hasty, version, request(producer, 42, 0), 0)
		want(hasty, version, request(producer, 43, 0), 0)
	}
}

func TestNoBatchOvertakesOneThatIsTooLarge(t *testing.T) {
	var retries awaitedRetries
	for i, step := range []struct {
		sequence uint32
		refusal  error
		want     int16
	}{
		{0, partition.ErrTooLarge, kerr.MessageTooLarge.Code},
		{1, nil, kerr.OutOfOrderSequenceNumber.Code},
		{2, nil, kerr.OutOfOrderSequenceNumber.Code},
		{0, nil, 0},
		{1, nil, 0},
	} {
		b := batchOf("order")
		binary.BigEndian.PutUint64(b[43:], 7)
		binary.BigEndian.PutUint32(b[53:], step.sequence)
		if got := codeOf(retries.step(retryKey{topic: "orders"}, b, step.refusal)); got != step.want {
			t.Errorf("batch %d has the code %d, want %d", i, got, step.want)
		}
	}
}

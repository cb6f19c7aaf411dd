package share_test

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/share"
)

// crashOn consumes 0 to end-1 with a member that dies whenever it holds a poison record.
func crashOn(t *testing.T, p *share.Partition, end int64, poison ...int64) (deliveries string, accepted int64) {
	t.Helper()
	for p.Start() < end {
		got := acquire(p, 100, "m", end, 500, false)
		if len(got) == 0 {
			t.Fatalf("nothing is delivered at %d, after %s", p.Start(), deliveries)
		}
		deliveries += text(got)
		if slices.ContainsFunc(got, func(r share.Run) bool {
			return slices.ContainsFunc(poison, func(o int64) bool { return r.First <= o && o <= r.Last })
		}) {
			p.Release("m")
			continue
		}
		for _, r := range got {
			p.Acknowledge(0, "m", ack(r.First, r.Last, 1))
			accepted += r.Last - r.First + 1
		}
	}
	return deliveries, accepted
}

// The deliveries are those of Kafka 4.4.0.
func TestRedeliveryNarrowsAsKafkasDoes(t *testing.T) {
	const want = "[0-19 x1][0-19 x2][0-19 x3][0-9 x4][0-0 x5][1-1 x5][2-2 x5][3-3 x5][4-4 x5][5-5 x5][6-6 x5][7-7 x5][8-8 x5][9-9 x5][10-19 x4]"
	if got, _ := crashOn(t, share.NewPartition(0, 5, 2000), 20, 7); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestPoisonRecordsCostOnlyThemselvesAtEveryLimit(t *testing.T) {
	for limit := int16(2); limit <= 25; limit++ {
		if _, accepted := crashOn(t, share.NewPartition(0, limit, 2000), 1000, 0, 7, 8, 500, 999); accepted != 995 {
			t.Errorf("with a limit of %d, %d of 995 healthy records were accepted", limit, accepted)
		}
	}
}

func TestALoweredLimitArchivesNoBatch(t *testing.T) {
	p := share.NewPartition(0, 10, 2000)
	for range 3 {
		p.Release("m")
		acquire(p, 100, "m", 20, 500, false)
	}
	p.DeliveryMax = 2
	p.Release("m")
	if _, accepted := crashOn(t, p, 20, 7); accepted != 19 {
		t.Errorf("%d of 19 healthy records were accepted", accepted)
	}
}

func TestRetentionKeepsARecordThatWaitsForItsDeadLetter(t *testing.T) {
	const archiving = 3
	p := share.NewPartition(0, 5, 2000)
	p.Restore([]share.Run{{First: 2, Last: 2, State: archiving, Count: 5}})
	p.Trim(10)
	if next, _ := p.Next(); p.Start() != 2 || next != 10 || p.Done() != 7 || p.Trim(10) {
		t.Errorf("start %d, next %d, %d done; want 2, 10 and 7", p.Start(), next, p.Done())
	}
}

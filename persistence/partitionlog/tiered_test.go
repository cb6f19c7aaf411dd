package partitionlog

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// arrivals is a Reader of entries only.
type arrivals []arrival

func (arrivals) Start() record.Offset                           { return 0 }
func (arrivals) Read(persistence.Entry, []byte) ([]byte, error) { return nil, nil }

func (l arrivals) Entries(from record.Offset, visit func(persistence.Entry) bool) error {
	for o := from; int(o) < len(l); o++ {
		if !visit(persistence.Entry{Base: o, Last: o, Bytes: 100, MaxTime: atMinute(l[o].timestamp)}) {
			break
		}
	}
	return nil
}

func (l arrivals) tieredIndex() *Index {
	x := NewIndex()
	x.SetAging(Aging{Retention: Unlimited, Tiered: true}, 0)
	for _, batch := range l {
		batch.addTo(x)
	}
	return x
}

func TestATimestampInTheFutureStopsOnlyTheTotalRetention(t *testing.T) {
	log := arrivals{{0, 1e6}, {10, 10}, {50, 1e6}, {70, 70}}
	x, hour, now := log.tieredIndex(), Retention{Age: time.Hour, Bytes: Unlimited}, atMinute(75)
	if to, err := x.Retain(log, hour, 4, now); to != 0 || err != nil || x.Due(hour, 0, now) || !x.DueLocal(hour, 0, now) {
		t.Errorf("the total retention deletes up to %d, %v; want only the local one due", to, err)
	}
	if to, err := x.RetainLocal(log, hour, 4, now); to != 2 || err != nil {
		t.Errorf("the local retention frees up to %d, %v; want 2", to, err)
	}
}

func TestArrivalsAreKnownDespiteTimestampsAndACrash(t *testing.T) {
	log := arrivals{{0, -1e6}, {10, 1e6}, {20, 20}, {20, -1e6}, {40, 40}}
	x := log[:3].tieredIndex()
	x.ExpectReplay(5)
	if err := x.Load(log, atMinute(100)); err != nil {
		t.Fatal(err)
	}
	for o, batch := range log {
		if early := atMinute(batch.stored) - x.ArrivedAt(log, record.Offset(o)); early < 0 || early > 1000 {
			t.Errorf("the arrival of offset %d is %d ms too early", o, early)
		}
	}
}

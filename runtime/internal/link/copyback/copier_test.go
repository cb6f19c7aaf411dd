package copyback

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/persistence/record"
)

func TestAPlainTopicKeepsItsOffsetsWithOneSave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t, "old=1")
		f.local.add(numbered(200)...)
		if p := f.wantCopy(numbered(200)...); p.Shifted || p.Records != 200 || f.store.Version != 1 {
			t.Errorf("got %+v after %d saves, want 200 records at their offsets after one", p, f.store.Version)
		}
	})
}

func TestLateWritesAreNamedAndForceAppendsAfterThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t, "old=1")
		f.local.add("a=1")
		f.source.intercept = func(write func() Ack) Ack { // between the check and the write
			f.source.intercept = nil
			f.source.add("late=1")
			return write()
		}
		f.wantDiverged(1, 3)
		f.local.add("b=1")
		f.wantDiverged(1, 3)
		f.options.Force = true
		if p := f.wantCopy("late=1", "a=1", "b=1"); p.Late != (Range{1, 3, 1}) || p.Records != 2 {
			t.Errorf("got %+v, want one late write and two records", p)
		}
	})
}

func TestALateWriteThatHasExpiredIsNotTakenForACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t)
		f.local.add("a=1")
		f.wantCopy("a=1")
		f.source.add("late=1")
		f.local.add("b=1")
		f.wantDiverged(1, 2)
		f.source.start = 2
		f.wantDiverged(1, 2)
	})
}

func TestAnEarlierReleasesRollbackIsContinued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t, "old=1")
		f.local.add("a=1", "|", "a=2", "b=1", "c=1")
		f.source.add("a=1", "a=2", "b=1")
		f.source.compact()
		f.wantCopy("a=1", "a=2", "b=1", "c=1")
	})
}

// oneBatchLog serves all its records in one batch, even those before its start.
type oneBatchLog struct{ *fakeLog }

func (l oneBatchLog) Read(_ context.Context, from []At, _ int, _ Isolation) []Chunk {
	if from[0].Offset < l.start {
		return []Chunk{{Next: l.start, Deleted: true}}
	}
	var p record.Packer
	for _, s := range l.slots {
		p.Add([]byte(s.key), []byte(s.value), nil, s.timestamp)
	}
	b, err := p.Batch(record.None, noProducer, -1, -1)
	return []Chunk{{Batches: []record.Batch{b}, Next: l.end(), End: l.end(), Err: err}}
}

func TestAnEarlierReleasesRollbackIsContinuedAfterATrimInsideABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t)
		f.options.Local = oneBatchLog{&f.local}
		f.local.add("trimmed=1", "a=1", "b=1")
		f.local.start = 1
		f.source.add("a=1")
		if p := f.wantCopy("a=1", "b=1"); p.Lost != (Range{0, 1, 1}) {
			t.Errorf("lost %+v, want offset 0", p.Lost)
		}
	})
}

func TestARestoredClusterSkipsNoneOfItsNewRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, generation := range []string{"", "restored"} {
			f := promoted(t)
			f.local.add("a=1")
			f.wantCopy("a=1")
			backup := f.store
			f.local.add("b=1")
			f.wantCopy("a=1", "b=1")
			f.store, f.local.slots, f.options.Generation = backup, f.local.slots[:1], generation
			f.local.add("c=1", "d=1")
			f.wantDiverged(1, 2)
			f.options.Force = true
			f.wantCopy("a=1", "b=1", "c=1", "d=1")
		}
	})
}

func TestKeysThatARestoreHasLostHereAreNamedAndStayAtTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t)
		f.partition.Compacted = true
		f.local.add("a=1", "b=1")
		c, _ := f.drain()
		c.Save(t.Context())
		f.local.slots = append(f.local.slots[:1], slot{removed: true}, slot{removed: true}) // an offset gap
		f.local.add("c=1")
		f.options.Generation = "restored"
		f.wantDiverged(1, 2)
		f.options.Force = true
		f.wantCopy("a=1", "b=1", "c=1")
	})
}

func TestForceCopiesAgainWhatTheSourceHasLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t, "old=1")
		f.local.add("a=1", "|", "b=1", "c=1")
		c, _ := f.drain()
		c.Save(t.Context())
		f.source.slots = f.source.slots[:2]
		f.wantDiverged(4, 2)
		f.options.Force = true
		f.wantCopy("a=1", "b=1", "c=1")
	})
}

func TestRecordsDeletedBeforeTheCopyAreNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t, "old=1")
		f.local.add("a=1", "b=1", "c=1")
		f.local.start = 3
		f.wantCopy("c=1")
		if p := f.wantCopy("c=1"); p.Lost != (Range{1, 3, 2}) {
			t.Errorf("lost %+v, want offsets 1 and 2", p.Lost)
		}
	})
}

func TestAMissedTombstoneDeletesItsKeyButNoLateOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t, "gone=1", "kept=1")
		f.partition.Compacted, f.options.Force = true, true
		f.local.add("gone=", "new=1")
		f.local.compact()
		f.source.add("late=1")
		f.wantCopy("late=1", "new=1", "gone=")
	})
}

func TestATombstoneThatOnlyTheNextLeaderHasDeletesItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t, "gone=1", "kept=1")
		f.partition.Compacted = true
		f.local.add("gone=", "new=1")
		f.local.compact()
		f.source.intercept = func(write func() Ack) Ack {
			f.source.intercept = nil
			f.local.changeLeader()
			return write()
		}
		f.wantCopy("new=1", "gone=")
	})
}

func TestKeysAreNotComparedUnlessRecordsAreMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t, "gone=1")
		f.partition.Compacted = true
		f.local.add("gone=", "|")
		if f.wantCopy("gone="); f.source.read > 0 {
			t.Errorf("read %d offsets of the source, want none", f.source.read)
		}
	})
}

func TestBatchesShrinkToWhatTheSourceTakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t)
		f.source.batchLimit = 120
		f.local.add(numbered(40)...)
		f.wantCopy(numbered(40)...)
	})
}

func TestALongCopyOfTransactionsSavesLittleAndKeepsALaggingGroupAtHand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t)
		f.options.Paced = true
		c := f.start()
		const seconds = 2000
		for range seconds {
			f.local.add("a=1", "|")
			c.Round(t.Context(), scanBytesMax)
			f.translate(c, 501)
			time.Sleep(time.Second)
		}
		if f.store.Version > seconds/5+1 || len(f.store.Value) > 500 {
			t.Errorf("%d saves of %d bytes, want one of at most 500 every 5 s", f.store.Version, len(f.store.Value))
		}
		c, _ = f.drain()
		f.local.read = 0
		if got, _ := f.translate(c, 501); got != 251 || f.local.read > 0 {
			t.Errorf("translated to %d after reading %d offsets, want 251 at once", got, f.local.read)
		}
	})
}

func TestRefusedWritesDoNotGrowTheCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t)
		f.source.intercept = func(func() Ack) Ack { return Ack{Err: kerr.TopicAuthorizationFailed} }
		for range 5 {
			f.local.add("a=1", "|")
			f.drain()
		}
		if f.store.Version != 1 {
			t.Errorf("%d saves, want one", f.store.Version)
		}
	})
}

func TestSequenceNumbersWrapAsKafkasDo(t *testing.T) {
	c := checkpoint{Base: 7}
	if got := c.sequence(7 + 1<<31 + 3); got != 3 {
		t.Errorf("got %d, want 3", got)
	}
}

func TestAKeyThatHasExpiredHereIsNotDeletedAtTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t, "expired=1", "gone=1", "kept=1")
		f.partition.Compacted = true
		f.local.add("gone=", "new=1")
		f.local.compact()
		f.local.start = 1
		if p := f.wantCopy("new=1", "gone="); !p.Expired {
			t.Error("the key that stays is not named")
		}
	})
}

func TestALongComparisonLeavesRoundsShortAndDeletesNoKeyThatIsWrittenMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t, numbered(500)...)
		f.partition.Compacted, f.source.latency = true, compareFor/2
		reserved := 0
		f.options.ReserveKeys = func() (int, func()) {
			reserved++
			return 1 << 20, func() { reserved-- }
		}
		f.local.add("k1=", "k2=")
		f.local.compact()
		c := f.start()
		for round := range 20 {
			began := time.Now()
			if c.Round(t.Context(), scanBytesMax); time.Since(began) > 2*compareFor {
				t.Fatalf("round %d took %v", round, time.Since(began))
			}
			if round == 2 {
				f.local.add("k1=again")
			}
		}
		if f.wantCopy("k1=", "k2=", "k1=again"); reserved != 0 {
			t.Errorf("%d reservations are left", reserved)
		}
	})
}

func TestABacklogOfTransactionsDoesNotPostponeTheSaveThatOthersWaitFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := promoted(t)
		f.options.Paced = true
		for range 100 {
			f.local.add("a=1", "|")
		}
		c, due := f.start(), time.Now().Add(saveEvery)
		for range 3 {
			c.Round(t.Context(), scanBytesMax)
			time.Sleep(time.Second)
		}
		if f.store.Version != 3 || !c.nextSave.Equal(due) {
			t.Errorf("after %d saves the next is due at %v, want 3 and %v", f.store.Version, c.nextSave, due)
		}
	})
}

func TestARewindIntoALeadingGapBeginsAgain(t *testing.T) {
	c := checkpoint{Points: []point{{Source: 50}, {Local: 2, Source: 52}}}
	if c.rewind(2, 10); c.position() != (point{}) {
		t.Errorf("the copy goes on at %+v, want the start", c.position())
	}
}

package partition

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// sourceLog is a partition of another cluster, with gaps, elections and transactions, of which
// the last is open. Its producers have the ids that the world's clients get.
func (w *world) sourceLog() (log []record.Batch) {
	next, epoch := record.Offset(w.pick(2)*5_000_000_000), int32(w.pick(9))
	add := func(b record.Batch) {
		if w.chance(0.2) {
			next += record.Offset(w.pick(50))
		}
		if w.chance(0.03) {
			epoch += int32(w.pick(2 * mirror.EpochMargin))
		}
		record.SetBaseOffset(b, next)
		record.SetLeaderEpoch(b, epoch)
		log, next = append(log, b), b.LastOffset()+1
	}
	const rounds = 100
	for n := range int32(rounds) {
		txn := &transaction{values: []string{fmt.Sprint("source-txn-", n)}, commit: n < rounds-1 && w.chance(0.5), done: true}
		w.truth.txns = append(w.truth.txns, txn)
		plain, inTxn := simBatch(fmt.Sprint("source-", n)), simBatch(txn.values[0])
		stampProducer(plain, 1, 0, n, false)
		stampProducer(inTxn, 2, int16(n), 0, true)
		add(plain)
		if add(inTxn); n < rounds-1 {
			add(partitionlog.AppendMarker(nil, 2, int16(n+1), partitionlog.Marker{Commit: txn.commit, CoordinatorEpoch: 5}, 1))
		}
	}
	return log
}

// link copies source through every node that believes that it leads. Fetches overlap and come late.
func (w *world) link(source []record.Batch) {
	if w.mirror != MirrorCopying {
		return
	}
	w.after(10*ms+w.pick(60*ms), func() { w.link(source) })
	n := w.nodes[w.ids[w.pick(int64(len(w.ids)))]]
	if n.core == nil || !n.core.view.Leading {
		return
	}
	next, epoch := n.core.view.End, n.core.view.Epoch
	from := slices.IndexFunc(source, func(b record.Batch) bool { return b.BaseOffset() >= next })
	if from < 0 {
		return
	}
	batches, err := mirror.FillGaps(next, source[from:min(len(source), from+1+int(w.pick(8)))], 0)
	if err != nil {
		w.violate("the source's batches are refused: %v", err)
		return
	}
	var list []*pending
	for _, b := range batches {
		list = append(list, &pending{Append: Append{Batch: slices.Clone(b), Origin: partitionlog.Mirror, LeaderEpoch: epoch, Done: func(a Appended) {
			if a.Err == nil && valueIn(b) != "" {
				w.truth.answered(valueIn(b), a.Base)
			}
		}}})
	}
	w.after(w.pick(80*ms), func() {
		n.do(func() {
			if err := n.core.mirror.RaiseEpoch(batches[len(batches)-1].LeaderEpoch()); err != nil {
				w.violate("raise the epoch: %v", err)
			}
		})
		n.do(func() { n.core.accept(list) })
	})
}

func (w *world) setMirror(mode MirrorMode) {
	w.mirror = mode
	for _, n := range w.nodes {
		if n.shared != nil {
			n.shared.config.Load().Mirror = mode
		}
	}
}

// eventually lets misfortune go on for a while, and then heals the world until done holds.
func (w *world) eventually(what string, done func() bool) {
	for range 30 {
		if w.until(10*second, done) {
			return
		}
		w.heal()
	}
	w.violate("never: %s", what)
}

func simulateMirror(t *testing.T, seed uint64, trace func(string, ...any)) *world {
	size := []int{3, 1, 5}[seed%3]
	w := newWorld(t, seed, size, min(size, 3))
	if w.mirror = MirrorCopying; trace != nil {
		w.trace = trace
	}
	w.settle(min(size, 3))
	source, stop := w.sourceLog(), false
	w.link(source)
	w.reader(&stop)
	w.administrator(&stop, size > 3)
	if size > 1 { // it damages disks
		w.misfortune(&stop)
	}
	w.eventually("the source is copied", func() bool { return w.truth.end > source[len(source)-1].LastOffset() })

	w.setMirror(MirrorStopped)
	sealed := false
	w.eventually("the mirror is sealed", func() bool {
		if n := w.leader(); n != nil && !sealed {
			n.do(func() {
				n.core.mirror.Forget(mirror.ForgetKind, MirrorStopped, func(err error) { sealed = sealed || err == nil })
			})
		}
		return sealed
	})
	for _, id := range w.ids {
		w.nodes[id].stop(false)
	}
	w.setMirror(NotMirror)
	w.heal()
	clear(w.truth.last)
	a, b := w.client(idempotent, 1), w.client(transactor, 2)
	w.eventually("new producers write", func() bool { return a.n > 10 && b.n > 10 })
	stop, a.stopped, b.stopped = true, true, true
	w.heal()
	w.run(5 * second)
	w.eventually("all is idle", func() bool { return a.idle && b.idle && w.leader() != nil })
	if w.fault == "" {
		w.truth.check()
		w.checkMirrored(source)
	}
	return w
}

func (w *world) checkMirrored(source []record.Batch) {
	c := w.leader().core
	for _, b := range source {
		if w.truth.batches[b.BaseOffset()].sum != crc32.ChecksumIEEE(b) {
			w.violate("the source's batch at %d is missing or changed", b.BaseOffset())
		}
		if _, end := c.producers.State.EpochEnd(b.LeaderEpoch(), c.view.End); end <= b.LastOffset() || c.view.Epoch <= b.LeaderEpoch() {
			w.violate("a consumer at %d with epoch %d is told of epoch %d, and that its own ends at %d", b.LastOffset(), b.LeaderEpoch(), c.view.Epoch, end)
		}
	}
	if c.view.Stable != c.view.HW {
		w.violate("a transaction is still open at %d", c.view.Stable)
	}
}

func TestAMirrorKeepsOffsetsAndForgetsProducersInEveryWorld(t *testing.T) {
	first, count, trace := sim.Seeds(t, 3, 60, uint64(tier.Count(60, 10_000)))
	for seed := first; seed < first+count; seed++ {
		if w := simulateMirror(t, seed, trace); w.fault != "" {
			t.Fatalf("SLUICE_SEED=%d: %s", seed, w.fault)
		}
	}
}

func TestAMirrorRefusesBatchesThatItCannotHold(t *testing.T) {
	at := func(base record.Offset) record.Batch {
		b := simBatch("value")
		record.SetBaseOffset(b, base)
		return b
	}
	flipped := at(10)
	flipped[len(flipped)-2] ^= 1
	for name, batches := range map[string][]record.Batch{
		"below the end": {at(9)}, "descending": {at(12), at(11)}, "too far": {at(1 << 62)}, "corrupt": {flipped},
	} {
		if _, err := mirror.FillGaps(10, batches, 0); !errors.Is(err, ErrInvalid) && !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("%s: got %v, want a refusal", name, err)
		}
	}
}

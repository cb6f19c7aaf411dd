package txn_test

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/storetest"
)

func TestACommitAfterAPowerCutCoversNoOtherTransaction(t *testing.T) {
	tier.Long(t)
	// A power cut takes the partition back to P and the coordinator to C; without that step, it only restarts.
	for name, c := range map[string]struct {
		steps   string
		aborted int
	}{
		"the abort is lost":                      {"write P abort write cut commit", 1},
		"the abort is lost, with bumps":          {"bumps write P abort write cut commit", 1},
		"the coordinator lost it too":            {"write P C abort cut refused", 1},
		"records are lost, with bumps":           {"bumps write P C write cut refused", 1},
		"an earlier commit is sent again":        {"write commit+C write P abort cut", 1},
		"only the coordinator has a gap":         {"write commit+C write cut", 1},
		"its own commit is sent again":           {"write abort write commit write P commit+C cut", 1},
		"it is still open":                       {"write abort write P cut commit", 1},
		"it is still open, with bumps":           {"bumps write P cut commit", 0},
		"an epoch is lost":                       {"C init write commit cut init write commit", 0},
		"an epoch is lost, and an abort written": {"write C abort init init write commit cut cut init write commit", 1},
		"a commit is lost":                       {"write P commit write cut commit", 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := &powerCut{t: t, dataDir: t.TempDir(), coordinatorDir: t.TempDir(), version: 3}
			s.boot("first")
			s.producer, s.epoch = s.coordinator.init("a")
			for step := range strings.FieldsSeq(c.steps) {
				s.do(step)
			}
			log := s.data.parts[firstOrders]
			aborted, err := log.AbortedIn(0, log.HighWatermark(), true)
			if err != nil || len(aborted) != c.aborted || log.LastStable() != log.HighWatermark() {
				t.Errorf("aborted are %+v, %v, and stable is %d of %d; want %d aborted and none open", aborted, err, log.LastStable(), log.HighWatermark(), c.aborted)
			}
		})
	}
}

var firstOrders = partition.ID{Topic: "orders"}

// powerCut is a producer, with its partition and its coordinator in two stores.
type powerCut struct {
	t                       *testing.T
	data, coordinator       *node
	dataDir, coordinatorDir string // of the next boot
	producer                int64
	epoch, version          int16
	sequence                uint32
}

func (s *powerCut) do(step string) {
	switch step {
	case "bumps":
		s.version = 5
	case "init":
		s.producer, s.epoch = s.coordinator.init("a")
		s.sequence = 0
	case "write":
		s.write()
	case "commit", "abort", "refused":
		s.end(step != "abort", step == "refused")
	case "commit+C": // before its marker
		s.data.setAbsent(firstOrders, true)
		s.end(true, false)
		s.coordinatorDir = s.copyOf(s.coordinator)
		s.data.setAbsent(firstOrders, false)
	case "P":
		s.dataDir = s.copyOf(s.data)
	case "C":
		s.coordinatorDir = s.copyOf(s.coordinator)
	case "cut":
		s.coordinator.stop()
		s.data.stop()
		s.boot("second")
	}
	for strings.HasPrefix(s.coordinator.state("a"), "Prepare") {
		runtimeYield()
	}
}

func (s *powerCut) boot(id string) {
	options := persistence.Options{Flush: persistence.Interval(time.Hour), BootID: id, SkipChild: true}
	var toData func(partition.ID, partition.Append)
	s.data = startWith(s.t, s.dataDir, options, 0, func(e *txn.Env) { toData = e.Append })
	s.coordinator = startWith(s.t, s.coordinatorDir, options, 1000, func(e *txn.Env) { e.Append = toData })
}

func (s *powerCut) copyOf(n *node) string {
	dir := s.t.TempDir()
	if err := storetest.Copy(n.dir, dir); err != nil {
		s.t.Fatal(err)
	}
	return dir
}

func (s *powerCut) write() {
	const atCRC, atAttributes, atSequence = 17, 21, 53
	s.coordinator.add("a", s.producer, s.epoch, 0)
	build := record.Builder{At: time.Now().UnixMilli(), Transactional: true, Producer: s.producer, Epoch: s.epoch}
	build.Add(nil, []byte("order"))
	b := build.Batch()
	binary.BigEndian.PutUint32(b[atSequence:], s.sequence)
	binary.BigEndian.PutUint32(b[atCRC:], crc32.Checksum(b[atAttributes:], crc32.MakeTable(crc32.Castagnoli)))
	s.sequence++
	log, done := s.data.parts[firstOrders], make(chan partition.Appended, 1)
	end := log.LogEnd()
	log.Append(partition.Append{Batch: b, LeaderEpoch: -1, Done: func(a partition.Appended) { done <- a }})
	if a := <-done; a.Err != nil || a.Base < end {
		s.t.Fatalf("a new batch is acknowledged at %d, %v; want it written from %d on", a.Base, a.Err, end)
	}
}

func (s *powerCut) end(commit, refused bool) {
	r := ask[*kmsg.EndTxnResponse](s.coordinator, &kmsg.EndTxnRequest{
		Version: s.version, TransactionalID: "a", ProducerID: s.producer, ProducerEpoch: s.epoch, Commit: commit,
	})
	if refused != (r.ErrorCode != 0) {
		s.t.Fatalf("EndTxn has the error code %d; want it refused: %v", r.ErrorCode, refused)
	}
	if r.ProducerEpoch != s.epoch {
		s.epoch, s.sequence = r.ProducerEpoch, 0
	}
}

package txn_test

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/testing/storetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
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
		t.Run(name, func(t *testing.T) { runPowerCut(t, "unasked "+c.steps, c.aborted) })
	}
}

func TestNoCommitIsAcknowledgedThatMayLackRecords(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]struct {
		steps   string
		aborted int
	}{
		"its last records are lost":          {"write P write cut refused refused abort init write commit", 1},
		"all its records are lost":           {"P write cut refused abort init write commit", 0},
		"it follows an abort that is lost":   {"write P abort write cut refused abort", 1},
		"the coordinator lost its beginning": {"write commit P C write cut fenced refused init write commit", 0},
		"it was marking the one before":      {"write commit+C P write cut restart fenced refused init write commit", 0},
		"it knows only the one before":       {"write C commit P write cut restart fenced refused init write commit", 0},
		"it begins after the gap":            {"write commit P cut write commit", 0},
		"it adds a partition after the gap":  {"write commit P cut pause add commit", 0},
		"it is open at a later restart":      {"write commit P cut write restart commit", 0},
	} {
		t.Run(name, func(t *testing.T) { runPowerCut(t, c.steps, c.aborted) })
		t.Run(name+", with bumps", func(t *testing.T) { runPowerCut(t, "bumps "+c.steps, c.aborted) })
	}
}

func TestACommitInFlightKeepsItsOutcomeThoughTheMarkerBeforeIsTrimmed(t *testing.T) {
	tier.Long(t)
	t.Run("its marker is lost", func(t *testing.T) { runPowerCut(t, "write commit trim write P commit+C cut", 0) })
	t.Run("a later transaction is open", func(t *testing.T) { runPowerCut(t, "write commit+C trim write P abort cut", 1) })
}

func TestACommitWaitsForAnOfflinePartition(t *testing.T) {
	tier.Medium(t)
	var offline atomic.Bool
	n := start(t, t.TempDir(), 1000, func(e *txn.Env) {
		toData := e.Append
		e.Append = func(id partition.ID, a partition.Append) {
			if offline.Load() {
				a.Done(partition.Appended{Err: partition.ErrNotLeader})
				return
			}
			toData(id, a)
		}
	})
	producer, epoch := n.init("a")
	n.add("a", producer, epoch, 0, 1)
	offline.Store(true)
	done := make(chan kmsg.Response, 1)
	n.txns.Handle(txn.Request{
		Body: &kmsg.EndTxnRequest{TransactionalID: "a", ProducerID: producer, ProducerEpoch: epoch, Commit: true},
		Done: func(r kmsg.Response) { done <- r },
	})
	if code, state := codeOf(<-done), n.state("a"); code != kerr.ConcurrentTransactions.Code || state != "Ongoing" {
		t.Errorf("the commit has the code %d and leaves the state %s, want it to be sent again", code, state)
	}
	offline.Store(false)
	if r := n.end("a", producer, epoch, true); r.ErrorCode != 0 {
		t.Errorf("with its partitions back, the commit has the code %d", r.ErrorCode)
	}
}

func runPowerCut(t *testing.T, steps string, wantAborted int) {
	s := &powerCut{t: t, dataDir: t.TempDir(), coordinatorDir: t.TempDir(), version: 3}
	s.boot("first")
	s.producer, s.epoch = s.coordinator.init("a")
	for step := range strings.FieldsSeq(steps) {
		s.do(step)
	}
	log := s.data.parts[firstOrders]
	aborted, err := log.AbortedIn(log.LogStart(), log.HighWatermark(), true)
	if err != nil || len(aborted) != wantAborted || log.LastStable() != log.HighWatermark() {
		t.Errorf("aborted are %+v, %v, and stable is %d of %d; want %d aborted and none open", aborted, err, log.LastStable(), log.HighWatermark(), wantAborted)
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
	unasked                 atomic.Bool // commits are decided without a check by the partition, like those in the logs of earlier releases
}

func (s *powerCut) do(step string) {
	switch step {
	case "bumps":
		s.version = 5
	case "unasked":
		s.unasked.Store(true)
	case "pause": // ages are in milliseconds
		for range 5 {
			runtimeYield()
		}
	case "trim":
		done := make(chan error, 1)
		s.data.parts[firstOrders].DeleteRecords(partitionlog.HighWatermark, func(_ record.Offset, err error) { done <- err })
		if err := <-done; err != nil {
			s.t.Fatal(err)
		}
	case "add":
		s.coordinator.add("a", s.producer, s.epoch, 0)
	case "fenced":
		done := make(chan []int16, 1)
		s.coordinator.txns.Add(txn.Add{
			TransactionalID: "a", ProducerID: s.producer, Epoch: s.epoch, Partitions: []partition.ID{{Topic: "orders", Index: 1}},
			Done: func(codes []int16) { done <- codes },
		})
		if codes := <-done; codes[0] != kerr.ProducerFenced.Code {
			s.t.Fatalf("adding a partition has the code %d, want the producer fenced", codes[0])
		}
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
	case "cut", "restart":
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
	s.coordinator = startWith(s.t, s.coordinatorDir, options, 1000, func(e *txn.Env) {
		e.Append = func(id partition.ID, a partition.Append) {
			if a.Origin == producers.Inquiry && s.unasked.Load() {
				a.Done(partition.Appended{Base: -1})
				return
			}
			toData(id, a)
		}
	})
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
	if !refused && r.ProducerEpoch != s.epoch {
		s.epoch, s.sequence = r.ProducerEpoch, 0
	}
}

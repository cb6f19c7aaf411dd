package kafka

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// secondMove is a site that has promoted the topics in.*, with each kind of its own readers behind them.
type secondMove struct {
	old, here *site
	dir       string
	reset     string // auto.offset.reset
	count     int
	written   []string // the committed values, each of which begins with its topic
}

var movedTopics = []string{"in.plain", "in.txn", "in.late", "in.stamped"}

// The topics of each reader. A lake has each record once.
var readersOfMoved = map[string]string{"lake": "in.txn", "pattern-lake": "in.", "source": "in.", "channel": "in.txn"}

func newSecondMove(t *testing.T) *secondMove {
	m := newMirrored(t)
	m.here.sluice(0, "now writable", "link promote old")
	m.deploy()
	return m
}

// newMirrored is the site before the promotion, and without its readers.
func newMirrored(t *testing.T) *secondMove {
	tier.Long(t)
	t.Parallel()
	m := &secondMove{old: newSite(t), here: newSite(t), dir: t.TempDir(), reset: "earliest"}
	for _, topic := range movedTopics {
		m.old.create(topic, 1)
	}
	m.old.tool("topic alter in.stamped --config message.timestamp.type=LogAppendTime")
	m.old.node.Stop()
	harness.CopyDir(t, m.old.node.Data(), filepath.Join(m.old.node.Dir, "snapshot"))
	m.old.node.Start()
	m.write(m.old, 2, movedTopics...)
	m.here.sluice(0, "mirrors 4 topics", "link create old --from "+m.old.addr)
	m.here.until("link verify old", "equal on both sides")
	return m
}

func (m *secondMove) deploy() {
	kafka := "kafka.bootstrap.servers: '" + m.here.addr + "', kafka.consumer: {auto.offset.reset: " + m.reset + ", isolation.level: read_committed, group.id: "
	text := "version: 1\nagents:\n"
	for name, input := range map[string]string{
		"lake":         "channels: {c: {type: topic, topic: in.txn}}",
		"pattern-lake": "channels: {c: {type: topic, topic: '^in.*', group: analytics}}",
		"source":       "sources: {r: {type: kafka, channels: [c], kafka.topics.regex: '^in.*', " + kafka + "sluice.source.c}}}, channels: {c: {type: file}}",
		"channel":      "channels: {c: {type: kafka, kafka.topic: in.txn, parseAsFlumeEvent: false, " + kafka + "channel}}}",
	} {
		text += fmt.Sprintf("  %s: {%s, sinks: {k: {type: hdfs, channel: c, hdfs: {path: 'file://%s', fileType: DataStream, fileSuffix: .txt, rollInterval: 1, rollSize: 0, rollCount: 0}}}}\n",
			name, input, filepath.Join(m.dir, name))
	}
	file := filepath.Join(m.dir, "readers.yaml")
	harness.Must(m.here.t, os.WriteFile(file, []byte(text), 0o600))
	m.here.sluice(0, "", "deploy "+file)
}

// write adds records. Here they come in transactions, apart from those of in.plain.
func (m *secondMove) write(s *site, count int, topics ...string) {
	plain, transactional := s.client(), s.client(kgo.TransactionalID("shop"))
	for _, topic := range topics {
		for range count {
			m.count++
			value := fmt.Sprint(topic, "-", m.count)
			m.written = append(m.written, value)
			if s == m.old || topic == "in.plain" {
				s.produce(plain, topic, value)
				continue
			}
			s.transact(transactional, kgo.TryAbort, topic, "aborted")
			s.transact(transactional, kgo.TryCommit, topic, value)
		}
	}
}

// await waits until all readers have all records, and allows repeats only of the "reader topic" pairs in mayRepeat.
func (m *secondMove) await(mayRepeat ...string) {
	t := m.here.t
	t.Helper()
	for name, topics := range readersOfMoved {
		var counts map[string]int
		harness.Describes.Store(t.Name(), func() { t.Logf("%s has %v", name, counts) })
		harness.Until(t, name+" has all records", func() bool {
			counts = map[string]int{}
			for _, line := range linesIn(filepath.Join(m.dir, name, "*.txt")) {
				counts[line]++
			}
			return !slices.ContainsFunc(m.written, func(value string) bool { return strings.HasPrefix(value, topics) && counts[value] == 0 })
		})
		for value, count := range counts {
			if topic, _, _ := strings.Cut(value, "-"); count > 1 && !slices.Contains(mayRepeat, name+" "+topic) {
				t.Errorf("%s has %s %d times, want once", name, value, count)
			}
		}
	}
}

func (m *secondMove) copyAgain() {
	m.here.sluice(0, "was deleted", "link delete old --delete-topics")
	m.here.sluice(0, "mirrors 4 topics", "link create old --from "+m.old.addr)
}

func TestOwnReadersContinueAtTheirRecordsAfterARollbackAndASecondMove(t *testing.T) {
	for _, running := range []bool{true, false} {
		t.Run(fmt.Sprint("running=", running), func(t *testing.T) {
			m := newSecondMove(t)
			m.write(m.old, 7, "in.late")
			late := m.written[len(m.written)-7:]
			m.written = slices.Clone(m.written[:len(m.written)-7])
			m.write(m.here, 3, movedTopics...)
			m.await()
			m.here.until("group describe sluice.source.c", "in.txn 0 13 ", "in.late 0 13 ", "in.stamped 0 13 ", "in.plain 0 5 ")
			m.here.until("group describe channel", "in.txn 0 13 ")
			if !running {
				m.here.sluice(0, "", "undeploy readers")
				m.write(m.here, 2, movedTopics...)
			}
			m.here.sluice(0, "the offsets of 2 groups", "link rollback old --force --allow-active-groups")
			if groups := m.old.tool("group list"); strings.Contains(groups, "analytics") || strings.Contains(groups, "sluice.lake.c") || !strings.Contains(groups, "sluice.source.c") {
				t.Errorf("only the groups of the Kafka source and channel should go back; the source has:\n%s", groups)
			}
			m.write(m.old, 20, movedTopics...)
			m.written = append(m.written, late...)

			m.copyAgain()
			if !running {
				m.here.until("group describe channel", "in.txn 0 5 ") // a Kafka channel has no other position
				m.deploy()
			}
			m.await("source in.late") // like a client's group, it goes on before the late writes
			m.here.sluice(0, "now writable", "link promote old --allow-active-groups")
			m.write(m.here, 1, movedTopics...)
			m.await("source in.late")
		})
	}
}

func TestOwnReadersSkipNothingIfAPromotedTopicIsCopiedAgainWithoutARollback(t *testing.T) {
	m := newSecondMove(t)
	m.write(m.here, 3, movedTopics...)
	m.await()
	m.write(m.old, 20, movedTopics...)
	m.here.tool("topic delete " + strings.Join(movedTopics, " ") + " --yes")
	m.copyAgain()
	m.await()
	m.here.until("health", "has no exact match there")
}

// revertSource puts the source back to before its first record, and reuses its offsets.
func (m *secondMove) revertSource() {
	n := m.old.node
	n.Stop()
	harness.Must(m.old.t, errors.Join(os.RemoveAll(n.Data()), os.Rename(filepath.Join(n.Dir, "snapshot"), n.Data())))
	n.Start()
	m.write(m.old, 20, movedTopics...)
}

func TestOwnReadersSkipNothingOfASourceThatIsBackAtASnapshot(t *testing.T) {
	for _, when := range []string{"after a rollback", "before a rollback", "without a rollback"} {
		t.Run(when, func(t *testing.T) {
			m := newSecondMove(t)
			m.write(m.here, 3, movedTopics...)
			m.await()
			var mayRepeat []string
			switch when {
			case "after a rollback":
				m.here.sluice(0, "", "link rollback old --force --allow-active-groups")
				m.revertSource()
			case "before a rollback":
				m.revertSource()
				m.here.sluice(0, "", "link rollback old --force --allow-active-groups")
				mayRepeat = allPairs()
			default:
				m.revertSource()
				m.here.tool("topic delete " + strings.Join(movedTopics, " ") + " --yes")
			}
			m.copyAgain()
			m.await(mayRepeat...)
		})
	}
}

func TestAChannelWithLatestSkipsNothingOfACopyThatLacksItsGroupsOffset(t *testing.T) {
	m := newSecondMove(t)
	m.await()
	m.here.sluice(0, "", "undeploy readers")
	m.write(m.old, 20, movedTopics...)
	m.here.tool("topic delete " + strings.Join(movedTopics, " ") + " --yes")
	m.copyAgain()
	m.here.until("link verify old", "equal on both sides")
	m.reset = "latest"
	m.deploy()
	m.await("channel in.txn", "source in.plain", "source in.txn", "source in.late", "source in.stamped")
}

func TestStoppedReadersSkipNothingOfASourceThatHasKeptItsGroupsOffsets(t *testing.T) {
	for _, when := range []string{"after a rollback", "before a rollback"} {
		t.Run(when, func(t *testing.T) {
			m := newSecondMove(t)
			m.write(m.here, 3, movedTopics...)
			m.await()
			m.here.until("group describe channel", "in.txn 0 13 ")
			m.here.sluice(0, "", "undeploy readers")
			if when == "before a rollback" {
				m.revertSource()
				m.here.sluice(0, "may have reused their offsets", "link rollback old --force")
			} else {
				m.here.sluice(0, "", "link rollback old --force")
				m.revertSource()
				m.old.seekGroup("channel", "in.txn", 5)
			}
			m.copyAgain()
			m.here.until("group describe channel", "in.txn 0 ")
			m.here.until("link verify old", "equal on both sides")
			m.deploy()
			m.await(allPairs()...)
		})
	}
}

func TestAStoppedChannelSkipsNothingOfAMirrorWhoseSourceHasReusedOffsets(t *testing.T) {
	m := newMirrored(t)
	m.deploy()
	m.await()
	m.here.until("group describe channel", "in.txn 0 2 ")
	m.here.sluice(0, "", "undeploy readers")
	m.revertSource()
	m.old.seekGroup("channel", "in.txn", 5)
	m.copyAgain()
	m.here.until("group describe channel", "in.txn 0 5 ")
	m.deploy()
	m.await()
}

// seekGroup gives a group an offset, as if that had outlived the records.
func (s *site) seekGroup(group, topic string, offset int64) {
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, offset, -1)
	harness.Must(s.t, kadm.NewClient(s.client()).CommitAllOffsets(s.t.Context(), group, offsets))
}

// allPairs lets every reader repeat records of every topic.
func allPairs() (pairs []string) {
	for reader := range readersOfMoved {
		for _, topic := range movedTopics {
			pairs = append(pairs, reader+" "+topic)
		}
	}
	return pairs
}

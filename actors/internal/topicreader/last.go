package topicreader

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// lastPrefix begins the journal's keys last/offset/…, the lastRecord before each position.
const lastPrefix = "last/"

// lastRecord identifies the last record that was delivered from a partition, also in a copy that has
// it at another offset.
type lastRecord struct {
	Offset int64  `json:"o"`
	Epoch  int32  `json:"e"`
	AtMs   int64  `json:"t"`
	Sum    uint32 `json:"s"`
	// Run counts the consecutive records with its timestamp that end with it, which tells equal ones
	// apart. It is 0 if there is no record.
	Run int64 `json:"n"`
}

func contentSum(r *kgo.Record) uint32 {
	sum := crc32.ChecksumIEEE(fmt.Appendln(nil, len(r.Key), len(r.Value)))
	sum = crc32.Update(crc32.Update(sum, crc32.IEEETable, r.Key), crc32.IEEETable, r.Value)
	for _, h := range r.Headers {
		sum = crc32.Update(sum, crc32.IEEETable, h.Value)
	}
	return sum
}

// advance notes that records, at least one, are delivered.
func (l *lastRecord) advance(records []*kgo.Record) {
	for _, r := range records {
		if at := recordfield.StoredMillis(r); at != l.AtMs {
			l.AtMs, l.Run = at, 0
		}
		l.Run++
	}
	r := records[len(records)-1]
	l.Offset, l.Epoch, l.Sum = r.Offset, r.LeaderEpoch, contentSum(r)
}

// equals compares only what a copy back keeps.
func (l lastRecord) equals(r *kgo.Record) bool {
	return (topiccopy.HasAppendTime(r) || recordfield.StoredMillis(r) == l.AtMs) && contentSum(r) == l.Sum
}

// delivered is l for topiccopy's decision.
func (l lastRecord) delivered() topiccopy.Delivered {
	if l.Run == 0 {
		return topiccopy.Delivered{}
	}
	return topiccopy.Delivered{Offset: l.Offset, Epoch: l.Epoch, Is: l.equals, Run: l.Run}
}

// lastIn is zero if the journal has no record for the position, or that was taken back since.
func lastIn(values map[string][]byte, offsetKey string) (l lastRecord) {
	if json.Unmarshal(values[lastPrefix+offsetKey], &l) != nil || l.Offset >= offsetIn(values, offsetKey) {
		return lastRecord{}
	}
	return l
}

// mark returns the position after what is delivered, and keeps its last record until the commit.
func (o *offsets) mark() int64 {
	if o.last.Run > 0 && o.last.Offset >= o.committed && (len(o.marked) == 0 || o.marked[len(o.marked)-1] != o.last) {
		o.marked = append(o.marked, o.last)
	}
	return o.delivered
}

// markedBefore counts the marked records before offset.
func (o *offsets) markedBefore(offset int64) int {
	if n := slices.IndexFunc(o.marked, func(l lastRecord) bool { return l.Offset >= offset }); n >= 0 {
		return n
	}
	return len(o.marked)
}

// noteLast adds to changes the last records that position has passed. Under mu.
func (s *Session) noteLast(changes map[string][]byte, position Position) {
	for slot, offset := range position {
		var last lastRecord
		s.progress.change(slot, func(o *offsets) {
			if n := o.markedBefore(offset); n > 0 {
				last = o.marked[n-1]
			}
		})
		if last.Run > 0 {
			changes[lastPrefix+s.offsetKey(slot)], _ = json.Marshal(last) // it always encodes
		}
	}
}

// After a rollback to a disk snapshot, other records get the offsets of those that are gone. A dead
// letter can outlive the rollback, so it names the poll that read its record. That poll is in the
// journal before the letter is written: a cluster that has the poll also had the record.

// pollsPrefix begins the journal's keys polls/SESSION, the number of its last committed poll.
const pollsPrefix = "polls/"

// pollSessionsMax bounds those keys. To forget one can repeat a record, and cannot lose one.
const pollSessionsMax = 1000

// polls counts the polls of one Session. It belongs to the goroutine of Peek.
type polls struct {
	session         string // unique, and sorts by age
	last, committed int64
}

func newPolls() polls {
	return polls{session: fmt.Sprint(time.Now().Unix(), "-", rand.Text()[:8])}
}

// Poll names the poll of the last Batch.
func (s *Session) Poll() string { return s.polls.session + "." + strconv.FormatInt(s.polls.last, 10) }

// CommitPoll makes HasPoll true of Poll, in later Sessions too.
func (s *Session) CommitPoll() error {
	if s.polls.committed == s.polls.last {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	changes := map[string][]byte{pollsPrefix + s.polls.session: strconv.AppendInt(nil, s.polls.last, 10)}
	if s.polls.committed == 0 {
		for _, key := range oldestPollKeys(s.journal.values) {
			changes[key] = nil
		}
	}
	saved := s.lake != nil && s.lake.savedSeq == s.journal.seq
	if err := s.writeInTime(changes); err != nil {
		return err
	}
	if saved { // a poll alone is not worth a checkpoint
		s.lake.savedSeq = s.journal.seq
	}
	s.polls.committed = s.polls.last
	return nil
}

// oldestPollKeys returns the keys that must go to make room for one more.
func oldestPollKeys(values map[string][]byte) []string {
	var keys []string
	for key := range values {
		if strings.HasPrefix(key, pollsPrefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys[:max(0, len(keys)+1-pollSessionsMax)]
}

// HasPoll reports whether a Poll is known to be part of this cluster's history.
func (s *Session) HasPoll(poll string) bool {
	session, text, _ := strings.Cut(poll, ".")
	number, err := strconv.ParseInt(text, 10, 64)
	s.mu.Lock()
	defer s.mu.Unlock()
	return err == nil && number <= offsetIn(s.journal.values, pollsPrefix+session)
}

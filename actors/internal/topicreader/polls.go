package topicreader

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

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

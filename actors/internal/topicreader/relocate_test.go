package topicreader

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// textLog has a character for each offset. A dot is no record, and a | begins a leader epoch.
type textLog []*kgo.Record

func parseLog(text string) (l textLog, end int64) {
	for epoch, part := range strings.Split(text, "|") {
		for _, c := range part {
			if c != '.' {
				l = append(l, &kgo.Record{Offset: end, LeaderEpoch: int32(epoch), Value: []byte{byte(c)}, Timestamp: time.UnixMilli(int64(c))})
			}
			end++
		}
	}
	return l, end
}

func (l textLog) LastBefore(end int64) (last *kgo.Record, err error) {
	err = l.Search(0, end, func(r *kgo.Record) bool {
		last = r
		return true
	})
	return last, err
}

func (l textLog) Search(from, end int64, visit func(*kgo.Record) bool) error {
	for _, r := range l {
		if r.Offset >= from && (r.Offset >= end || !visit(r)) {
			break
		}
	}
	return nil
}

func (l textLog) EpochEnd(epoch int32) (int64, error) {
	for _, r := range l {
		if r.LeaderEpoch > epoch {
			return r.Offset, nil
		}
	}
	return l[len(l)-1].Offset + 1, nil
}

func (l textLog) Anchored(a topiccopy.Anchor, end int64) (int64, error) {
	if last, _ := l.LastBefore(end); !a.Is(last) {
		return -1, nil
	}
	return end, nil
}

// decideIn returns where r starts in a copy that has text.
func decideIn(r topiccopy.Relocation, text string) (topiccopy.Start, error) {
	log, end := parseLog(text)
	outcome, err := r.Decide(log, 0, end)
	return outcome.Start, err
}

// anchored returns s for a source that has text.
func anchored(s topiccopy.Shift, text string) *topiccopy.Shift {
	log, _ := parseLog(text)
	s.Last = topiccopy.AnchorOf(log[len(log)-1])
	return &s
}

func TestAPositionFindsItsRecordInANewCopy(t *testing.T) {
	type shift = topiccopy.Shift
	type start = topiccopy.Start
	rolledBack := anchored(shift{Equal: 2, End: 10, SourceEnd: 6}, "abcdef")
	promoted := anchored(topiccopy.Unshifted(2), "ab")
	for _, c := range []struct {
		name, read, now string
		shift           *shift
		want            start
	}{
		{"the same log", "abc", "abcd", nil, start{Offset: 3}},
		{"the record is compacted away", "abc", "ab.d", nil, start{Offset: 3}},
		{"an offset gap", "abc", "a...|d", nil, start{Offset: 3}},
		{"the source was truncated", "abc", "a|xyz", nil, start{Offset: 1}},
		{"a marker is in the record's place", "abc", "a|x.z", nil, start{Offset: 1}},
		{"the source reuses its epoch", "abc", "axyz", nil, start{Repeats: true}},
		{"the source is shorter", "abc", "a", nil, start{Offset: 1}},
		{"before the promotion", "ab", "abcdefg", rolledBack, start{Offset: 2}},
		{"at the end", "ab|c.d.e.f.", "abcdefg", rolledBack, start{Offset: 6}},
		{"in the middle", "ab|c.d.", "abcdefg", rolledBack, start{Offset: 4}},
		{"among equal records", "ab|c.c.", "abccccc", rolledBack, start{Offset: 4}},
		{"shifted and compacted away", "ab|c.d.", "abc.efg", rolledBack, start{Offset: 2, Repeats: true}},
		{"the source has lost it since", "ab|c.d.e.f.", "abcxyzz", rolledBack, start{Repeats: true}},
		{"the source has lost it, and what preceded the promotion", "ab|c.d.e.f.", "auvwxyz", rolledBack, start{Repeats: true}},
		{"the source has lost it, and has markers", "ab|c.d.e.", "a.x.y.z", rolledBack, start{Repeats: true}},
		{"the source has lost only later records", "ab|c.d.", "abcdxyz", rolledBack, start{Offset: 4}},
		{"the source has lost the late writes", "ab|c.d", "axyzzz", anchored(shift{Equal: 2, End: 5, SourceEnd: 5, Late: 1, LateFrom: 4, LateTo: 5}, "abcde"), start{Repeats: true}},
		{"no rollback, and the source has reused offsets", "ab|cd", "axyz", promoted, start{Repeats: true}},
		{"an earlier release has promoted it", "ab|cd", "axyz", new(topiccopy.Unshifted(2)), start{Repeats: true}},
		{"no offset has changed", "ab|cd", "abcde", &shift{Equal: 4, End: 4, SourceEnd: 4}, start{Offset: 4}},
		{"late writes", "ab|c.d", "abxcde", &shift{Equal: 2, End: 8, SourceEnd: 6, Late: 1, LateFrom: 2, LateTo: 3}, start{Offset: 2, SkipFrom: 3, SkipTo: 5}},
		{"no rollback", "ab|cd", "abxyz", promoted, start{Offset: 2, Repeats: true}},
		{"no rollback, and a shorter source", "ab|cd", "ab", promoted, start{Offset: 2, Repeats: true}},
		{"a successor has the promoted records", "ab|cd", "ab|cd|e", promoted, start{Offset: 4}},
	} {
		var r topiccopy.Relocation
		read, position := parseLog(c.read)
		var last lastRecord
		last.advance(read)
		r.Offset, r.Last = position, last.delivered()
		if c.shift != nil {
			r.Shift, r.Promoted = *c.shift, true
		}
		if got, err := decideIn(r, c.now); got != c.want || err != nil {
			t.Errorf("%s: after %s, reading %s starts at %+v (%v), want %+v", c.name, c.read, c.now, got, err, c.want)
		}
	}
}

// decideAfter returns where a channel that has delivered all of read starts in a copy that has text.
// An earlier release stored neither the copy nor the last record.
func decideAfter(t *testing.T, read, text string, now topiccopy.Copy, earlierRelease bool) topiccopy.Start {
	t.Helper()
	records, position := parseLog(read)
	var o offsets
	for _, r := range records {
		o.noteStart(r)
		o.last.advance([]*kgo.Record{r})
		o.delivered = r.Offset + 1
	}
	key := source{}.offsetKey()
	values := map[string][]byte{key: decimal(position)}
	values[startsPrefix+key], _ = json.Marshal(o.starts)
	if !earlierRelease {
		values[copyKey(kadm.TopicID{})] = decimal(1)
		values[lastPrefix+key], _ = json.Marshal(o.last)
	}
	r, looked := relocations(values, kadm.TopicID{}, now)[0]
	if !looked {
		return topiccopy.Start{Offset: position}
	}
	start, err := decideIn(r, text)
	if err != nil {
		t.Fatal(err)
	}
	return start
}

func TestAPositionThatASecondCopyCannotConfirmGoesBack(t *testing.T) {
	now := topiccopy.Copy{Created: 2, Origins: topiccopy.Origins{SourceEnds: []int64{4}}}
	repeats := topiccopy.Start{Repeats: true}
	for _, c := range []struct {
		name, read, now string
		want            topiccopy.Start
	}{
		{"the same log", "abc", "abcd", topiccopy.Start{Offset: 3}},
		{"a truncation", "abc", "a|xyz", repeats},
		{"a reused epoch that looks like a truncation", "abc", "ax|yz", repeats},
		{"the same aborted records", "ab..", "ab..c", topiccopy.Start{Offset: 4}},
		{"records in the place of aborted ones", "ab..", "abxy", topiccopy.Start{Offset: 2, Repeats: true}},
		{"no record at the last offset", "abc", "ax.z", repeats},
		{"no record was delivered", "...", "wxyz", repeats},
		{"the reused epoch is shorter", "abc", "ax", repeats},
		{"the reused epoch has ended", "a|bc", "a|x|yz", repeats},
	} {
		if got := decideAfter(t, c.read, c.now, now, false); got != c.want {
			t.Errorf("%s: after %s, reading %s starts at %+v, want %+v", c.name, c.read, c.now, got, c.want)
		}
	}
}

func TestAPositionFromTheSourceHoldsInTheCopyAfterARehearsal(t *testing.T) {
	rehearsed := topiccopy.Earlier{Created: 5, Shifts: []topiccopy.Shift{topiccopy.Unshifted(1)}, Rehearsal: true}
	now := topiccopy.Copy{Created: 6, Origins: topiccopy.Origins{SourceEnds: []int64{1}, SourceCopy: 1, Earlier: []topiccopy.Earlier{rehearsed}}}
	for _, earlierRelease := range []bool{false, true} {
		// The last two records lie in the failover's offset gap.
		if got := decideAfter(t, "abcd", "ab....|x", now, earlierRelease); got != (topiccopy.Start{Offset: 4}) {
			t.Errorf("of an earlier release: %v; reading starts at %+v, want it to stay at 4", earlierRelease, got)
		}
	}
}

func TestAPositionOfAnEarlierReleaseNoticesACopyThatIsNotOnRecord(t *testing.T) {
	stays, repeats := topiccopy.Start{Offset: 6}, topiccopy.Start{Repeats: true}
	for text, want := range map[string]topiccopy.Start{
		"ab|c.d.e":  stays,
		"ab|..d.e":  stays, // compacted
		"a.|....|e": stays,
		"abcdefg":   repeats, // rolled back
		"abc":       repeats,
		"ab|wxyzz":  repeats, // promoted again, in the same epoch
	} {
		if got := decideAfter(t, "ab|c.d.", text, topiccopy.Copy{Created: 2}, true); got != want {
			t.Errorf("reading %s starts at %+v, want %+v", text, got, want)
		}
	}
}

func TestAPositionOfAnEarlierReleaseIsOfTheFirstCopy(t *testing.T) {
	values := map[string][]byte{source{}.offsetKey(): []byte("28")}
	now := topiccopy.Copy{Created: 2}
	if got := relocations(values, kadm.TopicID{}, now); len(got) > 0 {
		t.Errorf("the only copy needs %+v", got)
	}
	source := strings.Repeat("a", 20)
	now.Earlier = []topiccopy.Earlier{{Created: 1, Shifts: []topiccopy.Shift{*anchored(topiccopy.Shift{Equal: 10, End: 30, SourceEnd: 20}, source)}}}
	r := relocations(values, kadm.TopicID{}, now)[0]
	if got, err := decideIn(r, source+"bcd"); got != (topiccopy.Start{Offset: 18, Repeats: true}) || err != nil {
		t.Errorf("reading starts at %+v (%v), want 18 with repeats", got, err)
	}
}

func TestACommitStoresTheLastRecordBeforeItsOwnPosition(t *testing.T) {
	c := newCluster(t)
	c.produce(0, "a0", "a1", "a2")
	s := c.open(c.node())
	c.deliver(s, "a0", "a1")
	position := s.Position()
	c.deliver(s, "a2")
	s.Position()
	c.check(s.Commit(Commit{Position: position}))
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := lastIn(s.journal.values, s.offsetKey(0)); last.Offset != 1 || last.Sum != contentSum(&kgo.Record{Value: []byte("a1")}) {
		t.Errorf("stored %+v, want the record a1 at offset 1", last)
	}
}

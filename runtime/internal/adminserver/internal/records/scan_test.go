package records

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/internal/pipeline/filter"
	"github.com/sluicehq/sluice/internal/topic/logscan/agedtest"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/admin"
)

// memoryLog is a partition in memory.
type memoryLog struct {
	partition
	batches []record.Batch
	aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction
	down    bool
}

func (l *memoryLog) add(b []byte) {
	record.SetBaseOffset(b, record.Offset(l.end))
	l.batches, l.end = append(l.batches, b), int64(record.Batch(b).LastOffset())+1
}

func (l *memoryLog) append(codec record.Codec, at int64, values ...string) {
	var p record.Packer
	for i, v := range values {
		p.Add(nil, []byte(v), nil, at+int64(i))
	}
	b, err := p.Batch(codec, -1, -1, -1)
	if err != nil {
		panic(err)
	}
	l.add(bytes.Clone(b))
}

func (l *memoryLog) transaction(value string, commit bool) {
	if !commit {
		l.aborted = append(l.aborted, kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: 7, FirstOffset: l.end})
	}
	for _, b := range []record.Builder{{Transactional: true, Producer: 7}, {Transactional: true, Control: true, Producer: 7}} {
		b.Add(nil, []byte(value))
		l.add(b.Batch())
	}
}

// memoryTopic answers each fetch with so many batches at most.
type memoryTopic struct {
	logs     []*memoryLog
	perFetch int
	budget   budget
}

func newMemoryTopic(partitions int) *memoryTopic {
	m := &memoryTopic{perFetch: 100, budget: budget{time.Hour, 1 << 30, 1 << 30}}
	for i := range partitions {
		m.logs = append(m.logs, &memoryLog{partition: partition{index: int32(i)}})
	}
	return m
}

func (m *memoryTopic) fetch(_ context.Context, p *partition, offset int64, _ int32) (*fetched, error) {
	l, answer := m.logs[p.index], &fetched{}
	if l.down || offset < l.start || offset >= l.end {
		return nil, errors.New("cannot fetch")
	}
	rest := l.batches[slices.IndexFunc(l.batches, func(b record.Batch) bool { return int64(b.LastOffset()) >= offset }):]
	answer.RecordBatches = slices.Concat(rest[:min(len(rest), m.perFetch)]...)
	for _, a := range l.aborted {
		if a.FirstOffset+1 >= offset {
			answer.AbortedTransactions = append(answer.AbortedTransactions, a)
		}
	}
	return answer, nil
}

func (m *memoryTopic) page(t rapid.TB, params string) *admin.RecordPage {
	values, _ := url.ParseQuery("topic=t&" + params)
	q, err := parseQuery(values, exportLimitMax)
	if err != nil {
		t.Fatal(err)
	}
	opened := &topic{}
	for _, l := range m.logs {
		opened.partitions = append(opened.partitions, new(l.partition))
	}
	s := &scan{query: q, fetch: m.fetch, sizes: previewSizes, left: m.budget}
	return s.pageOf(context.Background(), opened, startingPlaces(context.Background(), opened, q))
}

func valuesOf(p *admin.RecordPage) (values []string) {
	for _, r := range p.Records {
		values = append(values, r.Value.Text)
	}
	return values
}

func TestPagingFindsEveryMatchOnceWhateverTheBudget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newMemoryTopic(rapid.IntRange(1, 3).Draw(t, "partitions"))
		m.perFetch, m.budget.bytes = rapid.IntRange(1, 5).Draw(t, "perFetch"), rapid.SampledFrom([]int64{1, 300, 1 << 20}).Draw(t, "budget")
		want := map[int32][]int64{}
		for _, l := range m.logs {
			for range rapid.IntRange(0, 8).Draw(t, "batches") {
				switch kind := rapid.IntRange(0, 5).Draw(t, "kind"); kind {
				case 0:
					l.add(record.Blank(record.Offset(l.end), record.Offset(l.end+1000), 0))
				case 1:
					l.transaction("hit", false)
				case 2:
					want[l.index] = append(want[l.index], l.end)
					l.transaction("hit", true)
				default:
					values := rapid.SliceOfN(rapid.SampledFrom([]string{"a HIT", "miss"}), 1, 6).Draw(t, "values")
					for i, v := range values {
						if v != "miss" {
							want[l.index] = append(want[l.index], l.end+int64(i))
						}
					}
					l.append(record.Codec(kind%2*int(record.Snappy)), rapid.Int64Range(1, 50).Draw(t, "time"), values...)
				}
			}
			l.start = rapid.Int64Range(0, min(l.end, 4)).Draw(t, "start")
			want[l.index] = slices.DeleteFunc(want[l.index], func(o int64) bool { return o < l.start })
		}
		direction, limit := rapid.SampledFrom([]string{older, newer}).Draw(t, "direction"), rapid.IntRange(1, 7).Draw(t, "limit")
		got := map[int32][]int64{}
		for next, left := "", int64(1); left > 0; {
			p := m.page(t, fmt.Sprintf("text=hit&direction=%s&limit=%d&cursor=%s", direction, limit, next))
			if next, left = p.Older, p.Before; direction == newer {
				next, left = p.Newer, p.After
			}
			if len(p.Records) > limit || p.Problem != "" || len(p.Unavailable) > 0 || p.Scanned == 0 && left > 0 {
				t.Fatalf("got the page %+v", p)
			}
			for _, r := range p.Records {
				got[r.Partition] = append(got[r.Partition], r.Offset)
			}
		}
		for _, l := range m.logs {
			if direction == older {
				slices.Reverse(got[l.index])
			}
			if !slices.Equal(got[l.index], want[l.index]) {
				t.Fatalf("partition %d: got %v, want %v", l.index, got[l.index], want[l.index])
			}
		}
	})
}

func TestPartitionsAreMergedByTime(t *testing.T) {
	m := newMemoryTopic(2)
	m.logs[0].append(record.None, 10, "a", "b")
	m.logs[1].append(record.Gzip, 20, "c", "d", "e")
	m.logs[0].append(record.Zstd, 30, "f")
	for params, want := range map[string]string{"limit=5": "fedcb", "limit=3&direction=newer": "abc", "offset=1&direction=newer": "bdef"} {
		if got := strings.Join(valuesOf(m.page(t, params)), ""); got != want {
			t.Errorf("%s: got %s, want %s", params, got, want)
		}
	}
}

func TestALongBatchIsReadBackwardsWhole(t *testing.T) {
	m, values := newMemoryTopic(1), make([]string, 2*reverseStep+5)
	for i := range values {
		values[i] = fmt.Sprint(i)
	}
	m.logs[0].append(record.LZ4, 1, values...)
	if slices.Reverse(values); !slices.Equal(valuesOf(m.page(t, "limit=10000")), values) {
		t.Error("the records are not all there, newest first")
	}
}

func TestATailAccountsForWhatItDoesNotShow(t *testing.T) {
	m := newMemoryTopic(2)
	m.logs[0].append(record.None, 1, "old")
	first := m.page(t, "direction=tail")
	m.logs[0].append(record.None, 10, "deleted", "a", "b", "c", "d")
	m.logs[1].append(record.None, 20, "late")
	m.logs[0].start, m.logs[1].down = 2, true
	p := m.page(t, "direction=tail&limit=2&cursor="+first.Newer)
	if !slices.Equal(valuesOf(p), []string{"d", "c"}) || p.Skipped != 2 || p.Expired != 1 || len(p.Unavailable) != 1 {
		t.Errorf("got %v in %+v", valuesOf(p), p)
	}
	if got := valuesOf(m.page(t, "cursor="+p.Older)); !slices.Equal(got, []string{"b", "a"}) {
		t.Errorf("the skipped records are %v", got)
	}
	m.logs[1].down = false
	m.logs = append(m.logs, &memoryLog{partition: partition{index: 2}})
	m.logs[2].append(record.None, 30, "added")
	if got := valuesOf(m.page(t, "direction=tail&cursor="+p.Newer)); !slices.Equal(got, []string{"added", "late"}) {
		t.Errorf("a new partition and one that is back give %v", got)
	}
}

func TestRecordsThatTheFilterFailsOnAreCounted(t *testing.T) {
	m := newMemoryTopic(1)
	m.logs[0].append(record.None, 1, `{"n":1}`, "no JSON", `{"n":2}`)
	p := m.page(t, "filter="+url.QueryEscape("json.n == 1"))
	if len(p.Records) != 1 || p.Unreadable != 1 || !strings.HasPrefix(p.Problem, "partition 0, offset 1: ") {
		t.Errorf("got %+v", p)
	}
}

func TestBadQueriesAreRefused(t *testing.T) {
	for _, params := range []string{
		"direction=up", "limit=0", "limit=501", "wait=21", "partition=3-1", "partition=-1", "offset=-1", "time=noon", "cursor=AAAA", "cursor=AAAAAACA",
		"offset=1&time=2026-01-01T00:00:00Z", "direction=tail&offset=1", "filter=nothing", "isolation=some", "text=" + strings.Repeat("x", textMax+1),
	} {
		values, _ := url.ParseQuery("topic=t&" + params)
		if _, err := parseQuery(values, pageLimitMax); !errors.Is(err, ErrInvalid) {
			t.Errorf("%.40s: got %v", params, err)
		}
	}
}

func TestTextIsFoundAcrossChunks(t *testing.T) {
	if !newTextSearch("Needle").match(&filter.Record{Value: []byte(strings.Repeat("x", textChunk-3) + "nEEDLE")}) {
		t.Error("it is not found")
	}
}

func TestTruncationLeavesTextAsText(t *testing.T) {
	if b := bytesOf([]byte("aä"), 2); b.Text != "a" || b.Size != 3 || !b.Truncated {
		t.Errorf("got %+v", b)
	}
	if b := bytesOf([]byte("\xff\x80\x80\x80"), 2); string(b.Base64) != "\xff\x80" {
		t.Errorf("got %+v", b)
	}
}

func TestCSVKeepsFormulasAsText(t *testing.T) {
	for value, want := range map[string]string{"=1+1": "'=1+1", " @x": "' @x", "\ufeff-2": "'\ufeff-2", "'a": "''a", "a,\"=b\"\n": "a,\"=b\"\n", "\xfb\xff": "'+/8="} {
		var out bytes.Buffer
		if err := writeCSV(&out, []admin.Record{{Value: bytesOf([]byte(value), 100)}}); err != nil {
			t.Fatal(err)
		}
		rows, err := csv.NewReader(&out).ReadAll()
		if err != nil || rows[1][5] != want || rows[1][4] != "null" {
			t.Errorf("%q: got %q, %v", value, rows, err)
		}
	}
}

func BenchmarkScanWithoutAMatch(b *testing.B) {
	m, values := newMemoryTopic(1), make([]string, 1000)
	for i := range values {
		values[i] = fmt.Sprintf(`{"id":%d,"customer":"c-%d","country":"DE","note":%q}`, i, i%400, strings.Repeat("x", 140))
	}
	for range 100 {
		m.logs[0].append(record.None, 1, values...)
	}
	m.perFetch = 5
	for _, params := range []string{"text=needle", "filter=key+==+'needle'", "filter=json.id+<+0"} {
		b.Run(params, func(b *testing.B) {
			var scanned int64
			for b.Loop() {
				scanned += m.page(b, params).Scanned
			}
			b.ReportMetric(float64(scanned)/b.Elapsed().Seconds(), "records/s")
		})
	}
}

func TestAnAgedLogIsBrowsedInBothDirections(t *testing.T) {
	log := agedtest.New(t, agedtest.Named)
	fetch := func(_ context.Context, _ *partition, offset int64, limit int32) (*fetched, error) {
		return log.Fetch(offset, limit), nil
	}
	for _, direction := range []string{newer, older} {
		q, err := parseQuery(url.Values{"topic": {"t"}, "direction": {direction}}, exportLimitMax)
		if err != nil {
			t.Fatal(err)
		}
		opened := &topic{partitions: []*partition{{start: int64(log.Start), end: int64(log.End)}}}
		s := &scan{query: q, fetch: fetch, sizes: previewSizes, left: budget{time.Hour, 1 << 30, 1 << 30}}
		got := valuesOf(s.pageOf(t.Context(), opened, startingPlaces(t.Context(), opened, q)))
		if direction == older {
			slices.Reverse(got)
		}
		if !slices.Equal(got, agedtest.Committed) {
			t.Errorf("%s: got %q, want %q", direction, got, agedtest.Committed)
		}
	}
}

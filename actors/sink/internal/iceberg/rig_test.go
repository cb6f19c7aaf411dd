package iceberg

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

// event is a record of a topic.
type event struct {
	topic, key, body string
	partition        int
	offset, timeMs   int64
}

func batchOf(events []event) *api.Batch {
	slab := record.NewSlab(0)
	for i, e := range events {
		slab.Append([]byte(e.body))
		slab.SetHeader(i, "topic", []byte(e.topic))
		slab.SetHeader(i, "partition", strconv.AppendInt(nil, int64(e.partition), 10))
		slab.SetHeader(i, "offset", strconv.AppendInt(nil, e.offset, 10))
		slab.SetHeader(i, "timestamp", strconv.AppendInt(nil, e.timeMs, 10))
		if e.key != "" {
			slab.SetHeader(i, "key", []byte(e.key))
		}
	}
	return &api.Batch{Views: []record.View{{Slab: slab, Count: len(events)}}}
}

// journal is a channel's state topic. Its key "position" is the number of events that are committed.
type journal struct {
	mu         sync.Mutex
	values     map[string][]byte
	stamp      checkpoint.Stamp
	generation lineage.Generation
	epoch      int
}

func (j *journal) backup() *journal {
	j.mu.Lock()
	defer j.mu.Unlock()
	return &journal{values: maps.Clone(j.values), stamp: j.stamp, generation: j.generation}
}

// restored is a new cluster from a backup.
func (j *journal) restored(number int) *journal {
	next := j.backup()
	next.generation = lineage.Generation{ID: fmt.Sprint("g", number), Began: time.Unix(int64(number), 0)}
	return next
}

// session is a topic channel with one owner, which keeps to package topicreader's protocol.
type session struct {
	checkpoint.Channel
	*journal
	rig   *rig
	own   int // its epoch
	store checkpoint.Store
	run   context.Context
	end   context.CancelCauseFunc
}

var errFenced = errors.New("fenced")

func (s *session) Topics() []string                                { return s.rig.topics }
func (s *session) Compacted(context.Context, string) (bool, error) { return s.rig.compacted, nil }
func (s *session) Run() context.Context                            { return s.run }

func (s *session) Sample(_ context.Context, topic string, _ int, each func(*record.Slab, int)) error {
	for _, e := range slices.Backward(s.rig.events) {
		if e.topic == topic {
			each(batchOf([]event{e}).Views[0].Slab, 0)
		}
	}
	return nil
}

func (s *session) Recent(_ context.Context, each func(*record.Slab, int)) (bool, error) {
	if s.journal == nil {
		return false, nil
	}
	position, _ := strconv.Atoi(string(s.backup().values["position"]))
	for _, e := range slices.Backward(s.rig.events[:position]) {
		each(batchOf([]event{e}).Views[0].Slab, 0)
	}
	return position > 0, nil
}

func (s *session) compare() (checkpoint.Writer, checkpoint.Stamp, checkpoint.Step) {
	header, _ := s.store.Header(s.run)
	lake, _ := checkpoint.Parse(header)
	w := checkpoint.Writer{Generation: s.generation, StateTopic: "state"}
	return w, lake, w.Decide(s.stamp, lake)
}

func (s *session) Attach(l checkpoint.Lake) (map[string][]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.store = l.Store("w")
	if _, lake, step := s.compare(); step == checkpoint.Adopt {
		body, err := s.store.Body(s.run)
		s.values, s.stamp = nil, lake
		if err := errors.Join(err, json.Unmarshal(body, &s.values)); err != nil {
			return nil, err
		}
	}
	return maps.Clone(s.values), s.save(nil)
}

func (s *session) confirm() error {
	if _, _, step := s.compare(); step != checkpoint.Continue {
		s.end(checkpoint.ErrConflict)
		return checkpoint.ErrConflict
	}
	return nil
}

func (s *session) write(changes api.State) error {
	if s.own != s.epoch {
		s.end(errFenced)
		return errFenced
	}
	maps.Copy(s.values, changes)
	maps.DeleteFunc(s.values, func(_ string, value []byte) bool { return value == nil })
	return nil
}

func (s *session) save(changes api.State) error {
	if err := s.confirm(); err != nil {
		return err
	}
	if err := s.write(changes); err != nil {
		return err
	}
	w, lake, _ := s.compare()
	s.stamp = w.Next(s.stamp, lake, rand.Text(), time.Now())
	body, _ := json.Marshal(s.values)
	return s.store.Replace(s.run, s.stamp.Header(), body)
}

func (s *session) locked(do func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return do()
}

func (s *session) Check() error { return s.locked(s.confirm) }

func (s *session) keep(_ context.Context, state api.State) error {
	return s.locked(func() error { return s.write(state) })
}

// faulty is a catalog in which a test decides what becomes of the sink's snapshots.
type faulty struct {
	catalog.Catalog
	commit func(apply func() (*catalog.Table, error)) (*catalog.Table, error) // may be nil
	// widen is commit for a rewrite.
	widen func(apply func() (*catalog.Table, error)) (*catalog.Table, error)
}

func (f *faulty) Close() {} // a lost request may yet arrive

func (f *faulty) Commit(ctx context.Context, base *catalog.Table, change catalog.Change) (*catalog.Table, error) {
	apply := func() (*catalog.Table, error) { return f.Catalog.Commit(context.WithoutCancel(ctx), base, change) }
	if change.Properties[rows.WidenedProperty] != "" && f.widen != nil {
		return f.widen(apply)
	}
	if change.Properties["sluice.commit.w"] == "" || f.commit == nil {
		return apply()
	}
	return f.commit(apply)
}

// rig is a warehouse, and the events of the topics that a sink takes there.
type rig struct {
	t         testing.TB
	set       settings
	catalog   catalog.Catalog
	topics    []string
	compacted bool
	events    []event
	journal   *journal
	counters  api.Counters
	letters   []string
}

func newRig(t testing.TB, topics ...string) *rig {
	c, err := catalog.Open(catalog.Config{Warehouse: "file://" + t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &rig{
		t: t, catalog: c, topics: topics, journal: (&journal{values: map[string][]byte{}}).restored(1),
		set: settings{
			rows:  rows.Options{Input: "auto", Unwrap: "auto", AddColumns: true, Log: slog.New(slog.DiscardHandler)},
			table: topicEscape, mode: auto, commitInterval: time.Minute, maxSnapshots: 100, maxRewriteBytes: 1 << 30,
		},
	}
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// produce appends an event to partition 0 of the first topic.
func (r *rig) produce(key, body string) { r.produceTo(r.topics[0], 0, key, body) }

func (r *rig) produceTo(topic string, partition int, key, body string) {
	n := int64(len(r.events))
	r.events = append(r.events, event{topic, key, body, partition, n, 1_700_000_000_000 + n})
}

// node is one run of the sink. It takes the next events when it is told to.
type node struct {
	*sink
	session  *session
	catalog  *faulty
	position int
}

func (r *rig) tryStart() (*node, error) {
	n := &node{catalog: &faulty{Catalog: r.catalog}, session: &session{journal: r.journal, rig: r}}
	n.session.run, n.session.end = context.WithCancelCause(context.Background())
	r.journal.mu.Lock()
	r.journal.epoch++
	n.session.own = r.journal.epoch
	r.journal.mu.Unlock()
	made, err := start(&r.set, api.Env{
		Log: slog.New(slog.DiscardHandler), Counters: &r.counters, State: r.journal.backup().values, Keep: n.session.keep,
		Internal: private.Env{Checkpoints: n.session}, ScratchDir: r.t.TempDir(),
		DeadLetter: func(_ *record.Slab, _ int, _, reason string) { r.letters = append(r.letters, reason) },
	}, n.catalog)
	if err != nil {
		return nil, err
	}
	n.sink = made.(*sink)
	n.position, _ = strconv.Atoi(string(r.journal.backup().values["position"]))
	r.t.Cleanup(n.Abandon)
	return n, nil
}

// start returns when the sink has finished the commits of its last run.
func (r *rig) start() *node {
	r.t.Helper()
	n, err := r.tryStart()
	r.must(err)
	n.halt() // the test takes the turns
	n.background.Wait()
	r.must(n.committer.finishOnce(n.ctx))
	return n
}

// deliver takes all events that are left.
func (n *node) deliver() error {
	events := n.session.rig.events[n.position:]
	if len(events) == 0 {
		return nil
	}
	err := n.deliverBatch(batchOf(events))
	if err == nil {
		n.position += len(events)
	}
	return err
}

// deliverBatch commits first if the sink asks for that, as its actor does.
func (n *node) deliverBatch(b *api.Batch) error {
	err := n.Deliver(n.ctx, b)
	if !errors.Is(err, private.ErrCommitFirst) {
		return err
	}
	p, err := n.prepare()
	if err != nil {
		return err
	}
	p.Committed()
	return n.Deliver(n.ctx, b)
}

// prepare commits to the channel, but not yet to the tables.
func (n *node) prepare() (api.Pending, error) {
	p := n.Pending()
	state, err := p.Sync()
	if err != nil {
		return nil, err
	}
	state["position"] = strconv.AppendInt(nil, int64(n.position), 10)
	return p, n.session.locked(func() error { return n.session.save(state) })
}

func (n *node) commit() {
	r := n.session.rig
	r.t.Helper()
	r.must(n.deliver())
	p, err := n.prepare()
	r.must(err)
	p.Committed()
	r.must(n.committer.finishOnce(n.ctx))
}

func (n *node) redrive(e event) {
	b := batchOf([]event{e})
	b.Origin = rewrite.LettersOrigin + "0"
	n.session.rig.must(n.deliverBatch(b))
}

func (r *rig) load(table string) *catalog.Table {
	r.t.Helper()
	t, err := r.catalog.Load(context.Background(), table)
	r.must(err)
	return t
}

// query returns the values of text columns in the live rows of a table, sorted.
func (r *rig) query(table string, columns ...string) (found []string) {
	r.t.Helper()
	ctx := context.Background()
	t, err := r.catalog.Load(ctx, table)
	if errors.Is(err, catalog.ErrNoTable) {
		return nil
	}
	r.must(err)
	data, deleteFiles, err := new(snapshot.Lister).Live(ctx, t)
	r.must(err)
	deleted, err := datafile.ReadDeletes(ctx, t.Files, deleteFiles)
	r.must(err)
	var fields []iceberg.NestedField
	for i, name := range columns {
		f, ok := t.Schema().FindFieldByName(name)
		if !ok {
			f = iceberg.NestedField{ID: 9000 + i, Name: name, Type: iceberg.PrimitiveTypes.String}
		}
		fields = append(fields, f)
	}
	schema, err := datafile.SchemaOf(iceberg.NewSchema(0, fields...))
	r.must(err)
	for _, f := range data {
		isLive := func(position int64) bool { return !deleted.Has(f.FilePath(), position) }
		r.must(datafile.Read(ctx, t.Files, f, schema, isLive, func(_ int64, row []byte) error {
			values := make([]string, len(columns))
			for i := range values {
				var branch, length int64
				if branch, row = datum.CutLong(row); branch != 0 {
					length, row = datum.CutLong(row)
					values[i], row = string(row[:length]), row[length:]
				}
			}
			found = append(found, strings.Join(values, " "))
			return nil
		}))
	}
	slices.Sort(found)
	return found
}

func (r *rig) expect(table string, columns string, want ...string) {
	r.t.Helper()
	slices.Sort(want)
	if got := r.query(table, strings.Fields(columns)...); !slices.Equal(got, want) {
		r.t.Fatalf("table %s has\n%q, want\n%q; dead letters: %q", table, got, want, r.letters)
	}
}

// changeEvent is one of Debezium's, without a schema. lsn also stands for the time.
func changeEvent(op string, lsn int, after string) string {
	before := "null"
	if op == "d" {
		before, after = after, "null"
	}
	return fmt.Sprintf(`{"before":%s,"after":%s,"source":{"connector":"postgresql","ts_ms":%d,"lsn":%d},"op":%q}`, before, after, 1000+lsn/10, lsn, op)
}

// withHead returns table metadata after a rollback.
func withHead(t testing.TB, metadata []byte, id int64) []byte {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(metadata, &members); err != nil {
		t.Fatal(err)
	}
	members["current-snapshot-id"] = fmt.Append(nil, id)
	members["refs"] = fmt.Appendf(nil, `{"main":{"snapshot-id":%d,"type":"branch"}}`, id)
	text, _ := json.Marshal(members)
	return text
}

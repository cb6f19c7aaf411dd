package iceberg

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/maintain"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

// typeOf returns that of the datums of a field.
func typeOf(f iceberg.NestedField) *datum.Type {
	kinds := map[string]datum.Kind{"long": datum.Long, "double": datum.Double, "string": datum.String, "boolean": datum.Boolean}
	t := &datum.Type{Kind: kinds[f.Type.Type()]}
	switch nested := f.Type.(type) {
	case *iceberg.ListType:
		t = &datum.Type{Kind: datum.Array, Items: typeOf(nested.ElementField())}
	case *iceberg.StructType:
		var fields []datum.Field
		for _, f := range nested.FieldList {
			fields = append(fields, datum.Field{Name: f.Name, Type: typeOf(f)})
		}
		t = datum.RecordOf(fields...)
	}
	return datum.Nullable(t)
}

// valuesOf returns the JSON of a column in the live rows of a version of a table, sorted.
func (r *rig) valuesOf(t *catalog.Table, column string) (found []string) {
	r.t.Helper()
	data, deleteFiles, err := new(snapshot.Lister).Live(r.t.Context(), t)
	r.must(err)
	deleted, err := datafile.ReadDeletes(r.t.Context(), t.Files, deleteFiles)
	r.must(err)
	field, _ := t.Schema().FindFieldByName(column)
	schema, err := datafile.SchemaOf(iceberg.NewSchema(0, field))
	r.must(err)
	for _, f := range data {
		isLive := func(position int64) bool { return !deleted.Has(f.FilePath(), position) }
		r.must(datafile.Read(r.t.Context(), t.Files, f, schema, isLive, func(_ int64, row []byte) error {
			text, err := datum.Value{Type: typeOf(field), Data: row}.AppendJSON(nil)
			found = append(found, string(text))
			return err
		}))
	}
	slices.Sort(found)
	return found
}

// holds checks the column v of the table t.
func (r *rig) holds(want ...string) {
	r.t.Helper()
	slices.Sort(want)
	if got := r.valuesOf(r.load("t"), "v"); !slices.Equal(got, want) {
		r.t.Fatalf("v has %q, want %q; dead letters: %q", got, want, r.letters)
	}
}

// land commits a record for each value of v.
func (n *node) land(values ...string) {
	n.session.rig.t.Helper()
	for _, value := range values {
		n.session.rig.produce("", `{"v":`+value+`}`)
	}
	n.commit()
}

// orphans returns the data files of the table t that no snapshot has.
func (r *rig) orphans() []string {
	r.t.Helper()
	files, err := filepath.Glob(filepath.Join(r.dirOf("t"), "data", "*"))
	r.must(err)
	r.must(snapshot.Needed(r.t.Context(), r.load("t"), func(location string) {
		files = slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(location, file) })
	}))
	return files
}

// engine is another program that writes to the table t.
type engine struct{ *rig }

func (e engine) target() datafile.Target {
	t := e.load("t")
	return datafile.Target{
		Files: t.Files, Namer: datafile.Namer{Location: t.Location, Prefix: "other-"},
		Scratch: func() (datafile.Scratch, error) { return os.CreateTemp(e.t.TempDir(), "") },
	}
}

func (e engine) live() []iceberg.DataFile {
	data, _, err := new(snapshot.Lister).Live(e.t.Context(), e.load("t"))
	e.must(err)
	return data
}

func (e engine) commit(operation string, files ...iceberg.DataFile) {
	t := e.load("t")
	s, err := snapshot.Build(e.t.Context(), t, e.target().Namer, snapshot.Edit{ID: snapshot.NewID(), Operation: operation, Add: files}, time.Now())
	e.must(err)
	_, err = e.catalog.Commit(e.t.Context(), t, catalog.Change{Snapshot: s})
	e.must(err)
}

// write makes a file with one row of longs.
func (e engine) write(fields []iceberg.NestedField, values ...int64) iceberg.DataFile {
	t := e.load("t")
	schema, err := datafile.SchemaOf(iceberg.NewSchema(0, fields...))
	e.must(err)
	w, err := datafile.NewWriter(e.target(), schema, t.Spec(t.DefaultSpecID), e.live()[0].Partition())
	e.must(err)
	var row []byte
	for _, value := range values {
		row = binary.AppendVarint(append(row, datum.ValueBranch), value)
	}
	e.must(w.Write(row))
	f, err := w.Finish(e.t.Context())
	e.must(err)
	return f
}

// writeV makes a file for the schema that the table has now, in which v is a long.
func (e engine) writeV(value int64) iceberg.DataFile {
	v, _ := e.load("t").Schema().FindFieldByName("v")
	return e.write([]iceberg.NestedField{v}, value)
}

func (e engine) deleteRow(f iceberg.DataFile, position int64) {
	deletes := datafile.Deletes{}
	deletes.Add(f.FilePath(), position)
	file, err := datafile.WriteDeletes(e.t.Context(), e.target(), e.load("t").Spec(int(f.SpecID())), f.Partition(), deletes)
	e.must(err)
	e.commit("delete", file)
}

func (e engine) addColumn(name string, typ iceberg.Type) iceberg.NestedField {
	t := e.load("t")
	f := iceberg.NestedField{ID: t.LastColumnID + 1, Name: name, Type: typ}
	_, err := e.catalog.Commit(e.t.Context(), t, catalog.Change{Schema: iceberg.NewSchema(0, append(t.Schema().Fields(), f)...)})
	e.must(err)
	return f
}

func (e engine) setMember(name, value string) {
	e.editMetadata("t", func(text []byte) []byte {
		var members map[string]json.RawMessage
		e.must(json.Unmarshal(text, &members))
		members[name] = json.RawMessage(value)
		text, err := json.Marshal(members)
		e.must(err)
		return text
	})
}

type apply = func() (*catalog.Table, error)

// beforeRewrites runs one step before each of the next commits of a rewrite.
func (n *node) beforeRewrites(steps ...func()) {
	n.catalog.widen = func(commit apply) (*catalog.Table, error) {
		if len(steps) > 0 {
			steps[0]()
			steps = steps[1:]
		}
		return commit()
	}
}

func TestAColumnWidensUnderItsNameInOneCommit(t *testing.T) {
	for _, c := range []struct{ first, then, want string }{
		{`20`, `19.99`, `20|19.99`},
		{`20`, `"x"`, `"20"|"x"`},
		{`1.5`, `true`, `"1.5"|"true"`},
		{`9007199254740993`, `0.5`, `"9007199254740993"|"0.5"`},
		{`{"a":1,"b":2}`, `{"a":0.5}`, `{"a":1,"b":2}|{"a":0.5,"b":null}`},
		{`[1,2]`, `["x"]`, `["1","2"]|["x"]`},
		{`[{"a":[1]}]`, `[{"a":[0.5]}]`, `[{"a":[1]}]|[{"a":[0.5]}]`},
	} {
		t.Run(c.first+" then "+c.then, func(t *testing.T) {
			r := newRig(t, "t")
			n := r.start()
			n.land(c.first)
			before := r.load("t")
			n.catalog.widen = func(commit apply) (*catalog.Table, error) {
				if progress := r.statusOf("t").Progress; !strings.Contains(progress, "waits while its files are rewritten (v") || !strings.Contains(progress, "1 of 1 file") {
					t.Errorf("the progress is %q", progress)
				}
				r.holds(c.first)
				return commit()
			}
			n.land(c.then)
			r.holds(strings.Split(c.want, "|")...)

			after := r.load("t")
			names := func(t *catalog.Table) (names []string) {
				for _, f := range t.Schema().Fields() {
					names = append(names, f.Name)
				}
				return names
			}
			if !slices.Equal(names(after), names(before)) || *after.Snapshot(*after.Head().ParentID).SchemaID != after.CurrentSchemaID {
				t.Errorf("the columns %q have become %q, or the rewrite's snapshot has the old schema", names(before), names(after))
			}
			if old := r.valuesOf(before, "v"); !slices.Equal(old, []string{c.first}) {
				t.Errorf("the old snapshot has %q", old)
			}
			if status := r.statusOf("t"); status.Progress+status.Warning+status.Cause != "" || len(r.orphans()) > 0 {
				t.Errorf("the status is %+v, and the orphans are %q", status, r.orphans())
			}
		})
	}
}

func TestARewriteHasTheRowsThatWereNotCommitted(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	r.produce("", `{"other":1}`)
	n.commit()
	without := engine{r}.live()[0].FilePath()
	r.produce("", `{"v":1}`)
	r.must(n.deliver())
	r.produce("", `{"v":0.5}`)
	r.must(n.deliver())
	r.holds("null", "1")
	n.land(`"x"`)
	r.holds("null", `"1"`, `"0.5"`, `"x"`)
	if !slices.ContainsFunc(engine{r}.live(), func(f iceberg.DataFile) bool { return f.FilePath() == without }) {
		t.Error("a file without the column was rewritten")
	}
}

func TestANewTableTakesItsTypesFromTheWholeBatch(t *testing.T) {
	r := newRig(t, "t")
	r.start().land("20", "19.99")
	r.holds("20", "19.99")
	if widened := r.load("t").Properties[rows.WidenedProperty]; widened != "" {
		t.Errorf("it was rewritten: %s", widened)
	}
}

func TestARewriteSurvivesEachFailureOfItsCommit(t *testing.T) {
	lost := errors.New("no answer")
	for _, c := range []struct {
		name            string
		applied, killed bool
		err             error
	}{
		{"lost request", false, false, lost},
		{"lost answer", true, false, lost},
		{"repeated by a proxy", true, false, catalog.ErrConflict},
		{"killed before", false, true, lost},
		{"killed after", true, true, lost},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, "t")
			n := r.start()
			n.land("20")
			n.catalog.widen = func(commit apply) (*catalog.Table, error) {
				n.catalog.widen = nil
				if c.applied {
					_, err := commit()
					r.must(err)
				}
				if c.killed {
					n.cancel()
				}
				return nil, c.err
			}
			r.produce("", `{"v":19.99}`)
			if err := n.deliver(); (err != nil) != c.killed {
				t.Fatalf("the delivery ends with %v", err)
			}
			r.holds("20")
			if c.killed {
				n = r.start()
			}
			n.commit()
			r.holds("20", "19.99")
			if schemas, status := len(r.load("t").Schemas), r.statusOf("t"); schemas != 2 || status.Cause != "" {
				t.Errorf("the table has %d schemas and the status %+v", schemas, status)
			}
		})
	}
}

func TestAReplacedNodeCommitsNoRewriteAndDeletesItsFiles(t *testing.T) {
	r := newRig(t, "t")
	old := r.start()
	old.land("20")
	next := r.start()
	r.produce("", `{"v":19.99}`)
	if err := old.deliver(); err == nil || len(r.load("t").Schemas) != 1 || len(r.orphans()) > 0 {
		t.Fatalf("the delivery ends with %v, and leaves %d schemas and the orphans %q", err, len(r.load("t").Schemas), r.orphans())
	}
	next.commit()
	r.holds("20", "19.99")
}

func TestARewriteKeepsItsWorkWhileAnotherEngineCommits(t *testing.T) {
	r := newRig(t, "t")
	n, e := r.start(), engine{r}
	n.land("1", "2", "3", "4")
	first := e.live()[0]
	e.deleteRow(first, 0)
	var output string
	n.beforeRewrites(
		func() {
			output = r.orphans()[0]
			e.commit("append", e.writeV(5))
		},
		func() { e.deleteRow(first, 2) },
		func() { e.deleteRow(first, 3) },
	)
	n.land("0.5")
	r.holds("2", "5", "0.5")
	if !slices.ContainsFunc(e.live(), func(f iceberg.DataFile) bool { return strings.HasSuffix(f.FilePath(), output) }) || len(r.orphans()) > 0 {
		t.Errorf("the first output was written again, or there are orphans: %q", r.orphans())
	}
	if deletes := r.load("t").Head().Summary["total-delete-files"]; deletes != "1" {
		t.Errorf("the table has %s delete files, want only that for the output", deletes)
	}
}

func TestARewriteFollowsACompactionARollbackAndNewColumns(t *testing.T) {
	r := newRig(t, "t")
	n, e := r.start(), engine{r}
	n.land("1", "2")
	first := e.live()[0]
	n.land("3")
	whole := r.load("t").Head().ID
	e.deleteRow(first, 0)
	n.beforeRewrites(
		func() { r.rollBack("t", whole) },
		func() {
			compactor := maintain.Rewriter{Catalog: r.catalog, Target: e.target()}
			_, _, err := compactor.Step(t.Context(), r.load("t"), time.Now().Add(24*time.Hour))
			if r.must(err); len(e.live()) != 1 {
				t.Error("the files were not compacted")
			}
		},
		func() { e.commit("append", e.write([]iceberg.NestedField{e.addColumn("a", iceberg.Int64Type{})}, 7)) },
		func() { e.addColumn("b", iceberg.Int64Type{}) },
	)
	n.land("0.5")
	r.holds("1", "2", "3", "null", "0.5")
	if a := r.valuesOf(r.load("t"), "a"); !slices.Contains(a, "7") {
		t.Errorf("the other engine's column has %q", a)
	}
}

func TestFilesFromBeforeARewriteAreConvertedWhenTheyComeBack(t *testing.T) {
	for _, maintenance := range []bool{false, true} {
		t.Run(fmt.Sprint("maintenance ", maintenance), func(t *testing.T) {
			r := newRig(t, "t")
			r.set.maintenance = maintenance
			n, e := r.start(), engine{r}
			n.land("1")
			before, late, inexact := r.load("t").Head().ID, e.writeV(2), e.writeV(1<<53+1)
			n.land("0.5")

			r.rollBack("t", before)
			n = r.start()
			n.committer.maintain(n.ctx, "t")
			r.holds("1")

			e.commit("append", late)
			n.running = n.ctx
			n.land("1.5")
			r.holds("1", "2", "1.5")

			e.commit("append", inexact)
			n.committer.maintain(n.ctx, "t")
			n.land("3")
			r.holds(`"1"`, `"2"`, `"1.5"`, `"9007199254740993"`, `"3"`)
		})
	}
}

func TestATableWaitsVisiblyIfFilesThatHaveComeBackCannotBeConverted(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	n.land("1")
	before := r.load("t").Head().ID
	n.land("0.5")
	r.rollBack("t", before)
	r.set.maxRewriteBytes = 0
	n.committer.maintain(n.ctx, "t")
	if cause := r.statusOf("t").Cause; !strings.Contains(cause, "reads null") || !strings.Contains(cause, "maxRewriteBytes") {
		t.Errorf("the cause is %q", cause)
	}
	r.set.maxRewriteBytes = 1 << 20
	n.committer.maintain(n.ctx, "t")
	r.holds("1")
	if cause := r.statusOf("t").Cause; cause != "" {
		t.Errorf("the cause %q stays", cause)
	}
}

// widenElsewhere widens v to a double, as another sink of the table t does.
func (r *rig) widenElsewhere(n *node) {
	r.t.Helper()
	w := &tableWriter{
		set: &r.set, writer: "other", tables: newTables(r.catalog), scratch: n.committer.scratch, report: tableReport{n.status, "t"},
		lister: new(snapshot.Lister), confirm: func(context.Context) error { return nil },
	}
	_, err := w.widen(r.t.Context(), wideningOf([]string{"v"}, widen.Type{Kind: datum.Double}), nil)
	r.must(err)
}

func TestAnUnfinishedCommitGetsTheColumnsThatAnotherSinkHasWidened(t *testing.T) {
	for value, want := range map[string][]string{"2": {"1", "2"}, "9007199254740993": {`"1"`, `"9007199254740993"`}} {
		r := newRig(t, "t")
		n := r.start()
		n.land("1")
		r.produce("", `{"v":`+value+`}`)
		r.must(n.deliver())
		_, err := n.prepare()
		r.must(err)
		r.widenElsewhere(n)
		r.start()
		r.holds(want...)
	}
}

func TestSpooledRowsAreReadAgainIfAnotherSinkHasWidenedAColumn(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	n.land("1")
	r.produce("", `{"v":2}`)
	r.must(n.deliver())
	r.widenElsewhere(n)
	if _, err := n.prepare(); !errors.Is(err, api.ErrUnavailable) {
		t.Fatalf("the commit ends with %v", err)
	}
	r.start().commit()
	r.holds("1", "2")
}

func TestWhatCannotBeRewrittenIsADeadLetterWithItsRemedy(t *testing.T) {
	idOfV := func(e engine) int {
		v, _ := e.load("t").Schema().FindFieldByName("v")
		return v.ID
	}
	for remedy, hinder := range map[string]func(e engine){
		"maxRewriteBytes is 10": func(e engine) { e.set.maxRewriteBytes = 10 },
		"sort order": func(e engine) {
			e.setMember("sort-orders", fmt.Sprintf(`[{"order-id":1,"fields":[{"source-id":%d}]}]`, idOfV(e)))
			e.setMember("default-sort-order-id", "1")
		},
		"partitions the table": func(e engine) {
			specs, err := json.Marshal(append(e.load("t").Specs, iceberg.NewPartitionSpecID(1, iceberg.PartitionField{
				SourceIDs: []int{idOfV(e)}, FieldID: 1001, Name: "part", Transform: iceberg.IdentityTransform{},
			})))
			e.must(err)
			e.setMember("partition-specs", string(specs))
		},
		"identifier field": func(e engine) {
			t := e.load("t")
			_, err := e.catalog.Commit(e.t.Context(), t, catalog.Change{Schema: iceberg.NewSchemaWithIdentifiers(0, []int{idOfV(e)}, t.Schema().Fields()...)})
			e.must(err)
		},
		"equality deletes": func(e engine) {
			f := e.live()[0]
			deletes, err := iceberg.NewDataFileBuilder(*e.load("t").Spec(0), iceberg.EntryContentEqDeletes, f.FilePath()+"-eq", iceberg.ParquetFile, f.Partition(), nil, nil, 1, 1)
			e.must(err)
			e.commit("delete", deletes.EqualityFieldIDs([]int{idOfV(e)}).Build())
		},
		"the format ORC": func(e engine) {
			f := e.live()[0]
			orc, err := iceberg.NewDataFileBuilder(*e.load("t").Spec(0), iceberg.EntryContentData, f.FilePath()+".orc", iceberg.OrcFile, f.Partition(), nil, nil, 1, 1)
			e.must(err)
			e.commit("append", orc.Build())
		},
	} {
		t.Run(remedy, func(t *testing.T) {
			r := newRig(t, "t")
			n := r.start()
			n.land("1")
			hinder(engine{r})
			n.land("0.5", "2")
			n.land("1.5")
			if len(r.letters) != 2 || !strings.Contains(r.letters[1], "field v: ") || !strings.Contains(r.letters[1], remedy) {
				t.Errorf("the dead letters are %q", r.letters)
			}
			if status := r.statusOf("t"); !strings.Contains(status.Warning, remedy) || status.Cause+status.Progress != "" {
				t.Errorf("the status is %+v", status)
			}
			if table := r.load("t"); table.Head().Summary["added-records"] != "1" || table.Properties[rows.WidenedProperty] != "" {
				t.Errorf("the record that fits has not landed, or the table was rewritten: %v", table.Head().Summary)
			}
		})
	}
}

func TestARedriveWidensOnceTheCauseIsGone(t *testing.T) {
	r := newRig(t, "t")
	r.set.maxRewriteBytes = 0
	n := r.start()
	n.land("1")
	n.land("0.5")
	r.set.maxRewriteBytes = 1 << 20
	n.redrive(r.events[1])
	n.commit()
	r.holds("1", "0.5")
}

func TestARehearsalAcceptsWiderColumns(t *testing.T) {
	r := newRig(t, "t")
	env := api.Env{
		Log: r.set.rows.Log, Counters: &r.counters, Internal: private.Env{Rehearsal: true, Checkpoints: &session{rig: r}},
		Keep:       func(context.Context, api.State) error { return nil },
		DeadLetter: func(_ *record.Slab, _ int, _, reason string) { r.letters = append(r.letters, reason) },
	}
	s, err := start(&r.set, env, &faulty{Catalog: r.catalog})
	r.must(err)
	for _, value := range []string{`1`, `0.5`, `"x"`, `{"a":1}`} {
		r.must(s.Deliver(t.Context(), batchOf([]event{{topic: "t", body: `{"v":` + value + `}`}})))
	}
	r.must(s.Close())
	if len(r.letters) != 1 {
		t.Errorf("the dead letters are %q, want only that of the object", r.letters)
	}
}

func TestUpsertsFindTheirRowsAfterARewrite(t *testing.T) {
	r := newRig(t, "t")
	r.compacted = true
	n := r.start()
	for _, changes := range [][][2]string{
		{{"a", `{"v":1}`}, {"b", `{"v":2}`}, {"c", `{"v":3}`}, {"d", `{"v":4}`}},
		{{"a", `{"v":5}`}, {"b", ``}},
		{{"c", `{"v":0.5}`}},
		{{"d", ``}},
	} {
		for _, change := range changes {
			r.produce(change[0], change[1])
		}
		n.commit()
	}
	r.holds("5", "0.5")
	n.redrive(r.events[1])
	n.commit()
	r.holds("5", "0.5")
}

// withList puts a list into the column v of an event.
func withList(changes []keyChange, list string) []keyChange {
	changes[0].body = strings.Replace(changes[0].body, `"long":`, `"v":`+list+`,"long":`, 1)
	return changes
}

func TestACopyFollowsItsColumnWhenItWidens(t *testing.T) {
	const unchanged = `["` + unavailable + `"]`
	d := newDatabase(t)
	d.commit(withList(d.change("c", 1, "one"), "[1]"))
	gone, made := d.move(1, 2)
	d.commit(gone)
	d.commit(withList(made, unchanged))
	d.holds(`["1"]`)
	d.has("2 one")

}

func TestAnOriginFollowsItsColumnWhenItWidens(t *testing.T) {
	d := &rig{t: t}
	w := rows.Widened{}
	d.must(json.Unmarshal([]byte(`{"columns":[{"id":9,"formers":[{"id":1,"name":"v","required":false,"type":"long"}]}]}`), &w))
	text := iceberg.StringType{}
	conversion, err := w.Conversion([]iceberg.NestedField{{ID: 9, Name: "v", Type: text}, {ID: 2, Name: rows.FilledColumn, Type: text}, {ID: 3, Name: "last", Type: text}}, []int{1})
	d.must(err)
	rowOf := func(v []byte, origins string) []byte {
		return datum.AppendNullable(datum.AppendNullable(v, []byte(origins), true), []byte("end"), true)
	}
	got, err := conversion.Append(nil, rowOf(binary.AppendVarint([]byte{datum.ValueBranch}, 7), `{"1":[[0,1,2,3,4]],"3":[[0,5,6,7,8]]}`))
	want := rowOf(datum.AppendNullable(nil, []byte("7"), true), `{"3":[[0,5,6,7,8]],"9":[[0,1,2,3,4]]}`)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the row is %q, %v; want %q", got, err, want)
	}
}

func TestAMergeTakesNoTimeWithoutAnOffsetForUTC(t *testing.T) {
	d := &rig{t: t}
	w := rows.Widened{}
	d.must(json.Unmarshal([]byte(`{"columns":[{"id":1,"field":["at"]}]}`), &w))
	conversion, err := w.Conversion([]iceberg.NestedField{{ID: 1, Name: "at", Type: iceberg.TimestampTzType{}}, {ID: 2, Name: rows.UnknownColumn, Type: iceberg.StringType{}}}, []int{1, 2})
	d.must(err)
	merge := func(text string) error {
		_, err := conversion.Append(nil, datum.AppendNullable([]byte{datum.NullBranch}, []byte(`{"at":"`+text+`"}`), true))
		return err
	}
	d.must(merge("2024-03-05T10:00:00+01:00"))
	if inexact, ok := errors.AsType[*widen.InexactError](merge("2024-03-05 10:00")); !ok || inexact.To != widen.Text {
		t.Errorf("the column does not become text: %v", inexact)
	}
}

// olderMapping is that of a table in which v was a whole number, and then a fraction.
const olderMapping = `{"table":{"v":1,"root":{"type":"record","fields":[
	{"name":"v","field":"v","id":%d,"nullable":true,"type":"long"},{"name":"v_2","field":"v","id":%d,"nullable":true,"type":"double"}]},
	"sorted":true,"members":2,"spellings":{}},"columns":{"_key":1,"_topic_partition":2,"_offset":3,"_timestamp":4}}`

func TestAMergeGivesAColumnTheValuesOfItsSecond(t *testing.T) {
	r := newRig(t, "t")
	n, e := r.start(), engine{r}
	n.land("20")
	second := e.addColumn("v_2", iceberg.Float64Type{})
	r.produce("", `{"v_2":19.99}`)
	n = r.start()
	n.commit()
	table := r.load("t")
	first, _ := table.Schema().FindFieldByName("v")
	_, err := r.catalog.Commit(t.Context(), table, catalog.Change{Properties: map[string]string{rows.MappingProperty: fmt.Sprintf(olderMapping, first.ID, second.ID)}})
	r.must(err)

	n = r.start()
	if warning := r.statusOf("t").Warning; !strings.Contains(warning, "sluice table merge") || !strings.Contains(warning, "v_2") {
		t.Errorf("the warning is %q", warning)
	}
	if _, err := n.Merge(t.Context(), "nothing", func(_, _ int64) {}); err == nil {
		t.Error("a column that does not exist was merged")
	}
	before := r.load("t").Head().ID
	merged, err := n.Merge(t.Context(), "v_2", func(_, _ int64) {})
	r.must(err)
	r.holds("20", "19.99")
	_, stays := r.load("t").Schema().FindFieldByName("v_2")
	if warning := r.statusOf("t").Warning; stays || warning != "" || merged != (private.Merged{Files: 2, Values: 1}) {
		t.Errorf("v_2 stays: %t; the warning is %q, and the result %+v", stays, warning, merged)
	}

	r.rollBack("t", before)
	n.committer.maintain(n.ctx, "t")
	n.land("0.5")
	r.holds("20", "19.99", "0.5")
}

package iceberg

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
)

const unavailable = "__debezium_unavailable_value"

// database sends Debezium's events for a table of an id and a long value. A key's partition is its id.
type database struct {
	*rig
	node   *node
	lsn    int
	origin string // of the batches
}

func newDatabase(t *testing.T) *database {
	r := newRig(t, "t")
	return &database{rig: r, node: r.start()}
}

// keyChange is an event with one of Debezium's headers, or none.
type keyChange struct {
	event
	header, value string
	id            int
}

func keyOfID(id int) string { return fmt.Sprintf(`{"id":%d}`, id) }

func (d *database) event(op string, id int, long string) keyChange {
	body := changeEvent(op, d.lsn, fmt.Sprintf(`{"id":%d,"long":%q}`, id, long))
	return keyChange{id: id, event: event{"t", keyOfID(id), body, id, int64(d.lsn), 1_700_000_000_000 + int64(d.lsn)}}
}

func (d *database) change(op string, id int, long string) []keyChange {
	d.lsn++
	return []keyChange{d.event(op, id, long)}
}

// move returns the deletion with its tombstone, and the creation.
func (d *database) move(from, to int) (deletion, creation []keyChange) {
	d.lsn++
	gone, made := d.event("d", from, ""), d.event("c", to, unavailable)
	tombstone := gone
	tombstone.body = ""
	gone.header, gone.value = "__debezium.newkey", keyOfID(to)
	made.header, made.value = "__debezium.oldkey", keyOfID(from)
	return []keyChange{gone, tombstone}, []keyChange{made}
}

func (d *database) commit(lists ...[]keyChange) {
	d.deliver(lists...)
	d.node.commit()
}

func (d *database) deliver(lists ...[]keyChange) {
	for _, list := range lists {
		for _, e := range list {
			b := batchOf([]event{e.event})
			b.Origin = d.origin
			if e.header != "" {
				b.Views[0].Slab.SetHeader(0, e.header, []byte(e.value))
			}
			d.must(d.node.deliverBatch(b))
		}
	}
}

func (d *database) has(rows ...string) {
	d.t.Helper()
	d.expect("t", "_key long", rows...)
	warning := d.statusOf("t").Warning
	if strings.Contains(warning, "placeholder") != strings.Contains(fmt.Sprint(rows), unavailable) {
		d.t.Fatalf("the rows %q have the warning %q", rows, warning)
	}
}

func TestARowKeepsItsUnchangedValuesWhenItsKeyChanges(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "one"), d.change("c", 2, "two"))
	gone, made := d.move(1, 3)
	d.commit(gone, made)
	d.has("2 two", "3 one")

	update := d.change("u", 3, "new")
	gone, made = d.move(3, 4)
	d.commit(made, d.change("u", 4, unavailable), update, gone) // the new key's partition is read first
	d.has("2 two", "4 new")
}

func TestRowsThatSwapTheirKeysKeepTheirOwnValues(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "one"), d.change("c", 2, "two"))
	var swap [][]keyChange
	for _, keys := range [][2]int{{1, 9}, {2, 1}, {9, 2}} {
		gone, made := d.move(keys[0], keys[1])
		swap = append(swap, gone, made)
	}
	d.commit(swap...)
	d.has("1 two", "2 one")
	d.commit(swap...) // as after a restart of the connector
	d.has("1 two", "2 one")
}

func TestAKeyChangeThatIsRepeatedWithinACommitKeepsTheValues(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "one"))
	update := d.change("u", 1, unavailable)
	gone, made := d.move(1, 2)
	d.commit(update, gone, made, update, gone, made)
	d.has("2 one")
}

// Neither the old key's outdated row nor the new key's former one may pass for the value.
func TestAKeyChangeThatIsSplitBetweenCommitsTakesNoOtherValue(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "outdated"), d.change("c", 2, "of another row"))
	deletion, update := d.change("d", 2, ""), d.change("u", 1, "new")
	gone, made := d.move(1, 2)
	d.commit(deletion, made)
	d.has("1 outdated", "2 "+unavailable)
	d.restart()
	d.commit(update, gone)
	d.has("2 new")
}

func (d *database) restart() {
	d.node.Abandon()
	d.node = d.start()
}

func (d *database) movesFiles() []string {
	files, _ := filepath.Glob(d.dirOf("t") + "/metadata/*.moves.gz")
	return files
}

func TestACreationFindsTheRowThatAnEarlierCommitHasDeleted(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "one"))
	gone, made := d.move(1, 2)
	d.commit(gone, d.change("c", 1, "of another row"))
	d.restart()
	d.commit(d.change("u", 1, unavailable))
	d.commit(made)
	d.has("1 of another row", "2 one")
	if files := d.movesFiles(); len(files) != 1 {
		t.Errorf("the table has the files %q, want one", files)
	}
}

func TestARepairedRowKeepsItsOtherColumnsAndItsPartition(t *testing.T) {
	r := newRig(t, "t")
	schema := new(iceberg.Schema)
	r.must(json.Unmarshal([]byte(`{"type":"struct","schema-id":0,"fields":[
		{"id":1,"name":"region","required":false,"type":"string"},
		{"id":2,"name":"price","required":false,"type":"decimal(9,2)"},
		{"id":3,"name":"tags","required":false,"type":{"type":"map","key-id":4,"key":"string","value-id":5,"value-required":false,
			"value":{"type":"list","element-id":6,"element":"timestamptz","element-required":false}}}]}`), schema))
	spec := iceberg.NewPartitionSpec(iceberg.PartitionField{SourceIDs: []int{1}, FieldID: 1000, Name: "region", Transform: iceberg.IdentityTransform{}})
	_, err := r.catalog.Create(t.Context(), "t", schema, spec, nil)
	r.must(err)
	d := &database{rig: r, node: r.start()}
	const given = `"region":"eu","price":1.5,"tags":{"a":["2020-01-02T03:04:05Z"]}`
	with := func(list []keyChange, members string) []keyChange {
		list[0].body = strings.Replace(list[0].body, `"long":`, members+`,"long":`, 1)
		return list
	}
	d.commit(with(d.change("c", 1, "one"), given), with(d.change("c", 5, "five"), given))
	gone, made := d.move(1, 2)
	early, late := d.move(5, 6)
	d.commit(early)
	d.commit(with(made, given+`,"added":"a"`), with(late, given+`,"added":"b"`))
	d.restart()
	d.commit(gone)
	d.expect("t", "_key region long added", "2 eu one a", "6 eu five b")
	data, _, err := new(snapshot.Lister).Live(t.Context(), d.load("t"))
	d.must(err)
	for _, f := range data {
		if got := f.Partition()[1000]; got != "eu" {
			t.Errorf("%s is in partition %v, want eu", f.FilePath(), got)
		}
	}
}

func TestARepairBringsNoRowBack(t *testing.T) {
	for _, op := range []string{"d", "t"} {
		d := newDatabase(t)
		d.commit(d.change("c", 1, "one"))
		gone, made := d.move(1, 2)
		d.commit(made)
		d.commit(gone, d.change(op, 2, ""))
		d.has()
	}
}

func TestKeyChangesWithoutPlaceholdersAreNotRemembered(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "one"))
	gone, made := d.move(1, 2)
	made[0].body = strings.Replace(made[0].body, unavailable, "whole", 1)
	d.commit(gone)
	d.commit(made)
	d.has("2 whole")
	if files := d.movesFiles(); len(files) > 0 {
		t.Errorf("the table has the files %q, want none", files)
	}
}

func TestAPlaceholderWhoseValueIsGoneStaysWithAWarning(t *testing.T) {
	for _, creationFirst := range []bool{false, true} {
		d := newDatabase(t)
		d.commit(d.change("c", 1, "one"))
		first, second := d.move(1, 2)
		if creationFirst {
			first, second = second, first
		}
		d.commit(first)
		d.must(os.WriteFile(d.movesFiles()[0], []byte("damaged"), 0o600))
		d.deliver(second)
		_, err := d.node.prepare()
		if err == nil || !strings.Contains(err.Error(), "delete it") {
			t.Fatalf("with a damaged file, the commit returned %v", err)
		}
		d.must(os.Remove(d.movesFiles()[0]))
		d.restart()
		d.commit(second)
		d.has("2 " + unavailable)
	}
}

// grown puts events into a partition that the topic has gained.
func grown(list []keyChange) []keyChange {
	for i := range list {
		list[i].partition += 7
	}
	return list
}

func TestALateChangeGivesItsValueToTheRowThatLeftItUnchanged(t *testing.T) {
	for later, want := range map[string]string{"whole": "1 whole", unavailable: "1 new", "moved": "2 new"} {
		d := newDatabase(t)
		d.commit(d.change("c", 1, "outdated"))
		older, late := d.change("u", 1, "older"), d.change("u", 1, "new")
		gone, made := d.change("u", 1, later), []keyChange(nil)
		if later == "moved" {
			gone, made = d.move(1, 2)
		}
		d.commit(grown(gone), made)
		for _, list := range [][]keyChange{late, older} {
			d.restart()
			d.commit(list)
			d.has(want)
			if warning := d.statusOf("t").Warning; warning != "" {
				t.Errorf("before a later value %q, the warning is %q", later, warning)
			}
		}
	}
}

// The table has not seen a placeholder when they come.
func TestLateChangesBetweenTheHalvesOfAKeyChangeCount(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "outdated"))
	older, late := d.change("u", 1, "older"), d.change("u", 1, "new")
	gone, made := d.move(1, 2)
	for _, list := range [][]keyChange{grown(gone), late, older, made} {
		d.commit(list)
		d.restart()
	}
	d.has("2 new")
}

func TestALateChangeFindsItsRowWithoutTheCopiesOfItsMoves(t *testing.T) {
	for _, first := range []string{"in a deleted file", strings.Repeat("beyond the limit", 1<<19)} {
		d := newDatabase(t)
		d.commit(d.change("c", 1, first), d.change("c", 5, "of another row"))
		older, late := d.change("u", 1, "older"), d.change("u", 1, "new")
		for _, keys := range [][2]int{{1, 2}, {2, 3}, {5, 1}, {1, 4}} {
			gone, made := d.move(keys[0], keys[1])
			d.commit(grown(gone), grown(made))
		}
		if len(first) < 1<<20 {
			d.must(os.Remove(d.movesFiles()[0]))
		}
		for _, list := range [][]keyChange{late, older} {
			d.restart()
			d.commit(list)
			d.has("3 new", "4 of another row")
		}
	}
}

func TestACopyThatOutgrowsItsLimitIsNotLeftOutdated(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "outdated"))
	late := d.change("u", 1, strings.Repeat("x", 8<<20))
	gone, made := d.move(1, 2)
	d.commit(grown(gone), made, d.change("d", 2, ""))
	d.commit(late)
	d.commit(made) // as after a restart of the connector
	d.has("2 " + unavailable)
}

// The topic grows, and the connector restarts, while the sink lags in the old partition.
func TestTheNextRowOfAKeyGivesNoValueToTheRowThatHasLeftIt(t *testing.T) {
	for _, isDeleted := range []bool{false, true} {
		d := newDatabase(t)
		older := d.change("c", 1, "older")
		d.commit(d.change("u", 1, "one"))
		update := d.change("u", 1, unavailable)
		gone, made := d.move(1, 2)
		next := d.change("c", 1, "of another row")
		if isDeleted {
			next = append(next, d.change("d", 1, "")...)
		}
		d.commit(grown(next))
		d.commit(grown(update), grown(gone), made, next)
		d.commit(older)
		if isDeleted {
			d.has("2 " + unavailable)
		} else {
			d.has("1 of another row", "2 "+unavailable)
		}
	}
}

func TestACreationWithoutItsOldKeyTakesNothingFromAFormerRow(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 2, "of another row"))
	deletion := d.change("d", 2, "")
	d.commit(grown(d.change("c", 2, unavailable)))
	d.commit(deletion)
	d.has("2 " + unavailable)
}

// Oracle gives several changes one SCN.
func TestALateChangeAtThePlaceOfAMoveLeavesThePlaceholder(t *testing.T) {
	for value, want := range map[string]string{"one": "one", "before or after": unavailable} {
		d := newDatabase(t)
		d.commit(d.change("c", 1, "one"))
		late := d.change("u", 1, value)
		d.lsn--
		late[0].timeMs--
		gone, made := d.move(1, 2)
		d.commit(grown(gone), made)
		d.commit(late)
		d.has("2 " + want)
	}
}

func TestAChangeDuringASnapshotCorrectsItsValue(t *testing.T) {
	d := newDatabase(t)
	read := d.change("r", 1, "outdated")
	read[0].body = strings.Replace(read[0].body, `"ts_ms":1000`, `"ts_ms":1005`, 1)
	late := d.change("u", 1, "new")
	d.lsn += 100
	d.commit(read, grown(d.change("u", 1, unavailable)))
	d.commit(late)
	d.has("1 new")
}

// alter changes the columns as another engine would.
func (d *database) alter(change func([]iceberg.NestedField) []iceberg.NestedField) {
	t := d.load("t")
	_, err := d.catalog.Commit(d.t.Context(), t, catalog.Change{Schema: iceberg.NewSchema(0, change(t.Schema().Fields())...)})
	d.must(err)
}

func without(column string) func([]iceberg.NestedField) []iceberg.NestedField {
	return func(fields []iceberg.NestedField) []iceberg.NestedField {
		return slices.DeleteFunc(fields, func(f iceberg.NestedField) bool { return f.Name == column })
	}
}

func TestUpsertsStopWhenAColumnThatTheyNeedIsDroppedOrReplaced(t *testing.T) {
	for _, column := range []string{"_filled", "_source_ms", "_key"} {
		for _, next := range []iceberg.Type{nil, iceberg.StringType{}, iceberg.Int64Type{}} {
			d := newDatabase(t)
			d.commit(d.change("c", 1, "outdated"))
			late := d.change("u", 1, "new")
			d.commit(grown(d.change("u", 1, unavailable)))
			d.alter(without(column))
			if next != nil {
				d.alter(func(fields []iceberg.NestedField) []iceberg.NestedField {
					return append(fields, iceberg.NestedField{ID: 100, Name: column, Type: next})
				})
			}
			d.restart()
			err := d.node.Deliver(d.node.ctx, batchOf([]event{late[0].event}))
			if cause := d.statusOf("t").Cause; err == nil || !strings.Contains(cause, column) || !strings.Contains(cause, rereadAdvice) {
				t.Errorf("with %s as %v, Deliver returned %v, and the cause is %q", column, next, err, cause)
			}
		}
	}
}

func TestACommitStopsIfTheOriginsWereDroppedSinceItsRowsWereMade(t *testing.T) {
	d := newDatabase(t)
	d.deliver(d.change("c", 1, "one"))
	d.alter(without("_filled"))
	_, err := d.node.prepare()
	if !errors.Is(err, rows.ErrDropped) {
		t.Errorf("the commit returned %v, want %v", err, rows.ErrDropped)
	}
}

func TestATableThatMayNotGrowNeedsTheColumnForOrigins(t *testing.T) {
	d := newDatabase(t)
	d.commit(d.change("c", 1, "one"))
	fields := without("_filled")(d.load("t").Schema().Fields())
	r := newRig(t, "t")
	r.set.rows.AddColumns = false
	_, err := r.catalog.Create(t.Context(), "t", iceberg.NewSchema(0, fields...), *iceberg.UnpartitionedSpec, nil)
	r.must(err)
	r.produce(keyOfID(1), changeEvent("c", 1, `{"id":1,"long":"one"}`))
	err = r.start().deliver()
	if err == nil || !strings.Contains(err.Error(), "upserts need the column _filled of type string: add it") {
		t.Errorf("Deliver returned %v", err)
	}
}

func TestAFilledRowLiesInThePartitionOfItsValue(t *testing.T) {
	r := newRig(t, "t")
	spec := iceberg.NewPartitionSpec(iceberg.PartitionField{SourceIDs: []int{1}, FieldID: 1000, Name: "start", Transform: iceberg.TruncateTransform{Width: 2}})
	_, err := r.catalog.Create(t.Context(), "t", iceberg.NewSchema(0, iceberg.NestedField{ID: 1, Name: "long", Type: iceberg.StringType{}}), spec, nil)
	r.must(err)
	d := &database{rig: r, node: r.start()}
	d.commit(d.change("c", 1, "one"), d.change("u", 1, unavailable))
	data, _, err := new(snapshot.Lister).Live(t.Context(), d.load("t"))
	d.must(err)
	if got := data[0].Partition()[1000]; got != "on" {
		t.Errorf("the row is in partition %v, want on", got)
	}
}

package iceberg

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/e2e/tier"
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
			d.must(d.node.Deliver(d.node.ctx, b))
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

func TestALateChangeThatCannotCorrectItsRowIsReported(t *testing.T) {
	for _, cause := range []string{"no column", "no file", "forgotten"} {
		d := newDatabase(t)
		first := "outdated"
		if cause == "forgotten" {
			first = strings.Repeat("x", 8<<20)
		}
		d.commit(d.change("c", 1, first))
		d.set.rows.AddColumns = cause != "no column"
		d.restart()
		late := d.change("u", 1, "new")
		gone, made := d.move(1, 2)
		d.commit(grown(gone), made)
		if cause == "no file" {
			d.must(os.Remove(d.movesFiles()[0]))
		}
		d.restart()
		d.commit(late)
		if warning := d.statusOf("t").Warning; !strings.Contains(warning, "may be outdated") {
			t.Errorf("%s: the warning is %q", cause, warning)
		}
	}
}

// model is a table with two long columns, and Debezium's events that its topic has yet to deliver.
type model struct {
	*database
	random *rand.Rand
	rows   map[int][2]string
	sent   []keyChange
	unread [5][]keyChange

	partitions int
	late       bool // the topic grows, and changes become dead letters
	letters    []keyChange
	// keys are the ids in use. Unless reuses, a new one takes the place of one that a row has moved from.
	keys   [6]int
	reuses bool
}

func (m *model) send(list ...keyChange) {
	for _, e := range list {
		e.partition = e.id % m.partitions
		m.sent, m.unread[e.partition] = append(m.sent, e), append(m.unread[e.partition], e)
	}
}

// put gives a row new values, and fewer if it has some. It returns the body of the event.
func (m *model) put(op string, id int, row [2]string) string {
	sent := [2]string{unavailable, unavailable}
	for i := range row {
		if row[i] == "" || m.random.IntN(4) == 0 {
			row[i] = fmt.Sprint("v", m.lsn, "-", i)
			sent[i] = row[i]
		}
	}
	m.rows[id] = row
	return changeEvent(op, m.lsn, fmt.Sprintf(`{"id":%d,"long":%q,"longer":%q}`, id, sent[0], sent[1]))
}

func (m *model) write() {
	slot := m.random.IntN(len(m.keys))
	id, to := m.keys[slot], m.keys[m.random.IntN(len(m.keys))]
	if m.late && m.partitions < len(m.unread) && m.random.IntN(25) == 0 {
		m.partitions++
	}
	row, exists := m.rows[id]
	_, taken := m.rows[to]
	switch dice := m.random.IntN(20); {
	case dice == 0: // the connector restarts
		repeated := slices.Clone(m.sent[max(0, len(m.sent)-m.random.IntN(25)):])
		if !m.reuses && len(repeated) > 0 && repeated[0].body == "" { // or it could overtake its deletion
			repeated = repeated[1:]
		}
		m.sent = m.sent[:len(m.sent)-len(repeated)]
		m.send(repeated...)
	case exists && dice < 4:
		delete(m.rows, id)
		m.send(m.change("d", id, "")...)
	case exists && !taken:
		delete(m.rows, id)
		if !m.reuses {
			m.keys[slot] = 7 + m.lsn
		}
		gone, made := m.move(id, to)
		made[0].body = m.put("c", to, row)
		m.send(append(gone, made...)...)
	default:
		e := m.change("u", id, "")[0]
		e.body = m.put("u", id, row)
		m.send(e)
	}
}

// read delivers the next events of a partition. A row among them may become a dead letter.
func (m *model) read(partition, count int) {
	for _, e := range m.unread[partition][:count] {
		if m.late && e.body != "" && !strings.Contains(e.body, `"op":"d"`) && m.random.IntN(10) == 0 {
			m.letters = append(m.letters, e)
		} else {
			m.deliver([]keyChange{e})
		}
	}
	m.unread[partition] = m.unread[partition][count:]
}

func (m *model) redrive(count int) {
	m.random.Shuffle(len(m.letters), func(i, j int) { m.letters[i], m.letters[j] = m.letters[j], m.letters[i] })
	m.origin = rewrite.LettersOrigin + "0"
	m.deliver(m.letters[:count])
	m.origin, m.letters = "", m.letters[count:]
}

// run returns the rows that the table must have, and whether the sink has said that it cannot get a value.
func (m *model) run() (want []string, warned bool) {
	commit := func() {
		m.commit()
		warning := m.statusOf("t").Warning
		outdated := strings.Contains(warning, "may be outdated")
		if outdated && (!m.late || !m.reuses) {
			m.t.Fatalf("the warning is %q, though every row can be corrected", warning)
		}
		warned = warned || outdated || strings.Contains(warning, "no earlier row")
	}
	m.commit(m.change("c", 6, "first"), m.change("d", 6, "")) // shows the format
	for range 25 {
		for range m.random.IntN(8) {
			m.write()
		}
		for i, list := range m.unread {
			m.read(i, m.random.IntN(2)*m.random.IntN(len(list)+1))
		}
		if m.random.IntN(4) == 0 {
			m.redrive(m.random.IntN(len(m.letters) + 1))
		}
		commit()
		if m.random.IntN(10) == 0 {
			m.restart()
		}
	}
	for i, list := range m.unread {
		m.read(i, len(list))
	}
	m.redrive(len(m.letters))
	commit()
	for id, row := range m.rows {
		want = append(want, fmt.Sprint(id, " ", row[0], " ", row[1]))
	}
	return want, warned
}

func TestUnchangedValuesOutliveKeyChangesHoweverTheyAreRead(t *testing.T) {
	tier.Medium(t)
	seeds := 3
	if os.Getenv("SLUICE_FULL") == "1" {
		seeds = tier.Count(10, 2000)
	}
	for _, mode := range []model{{partitions: 3, reuses: true}, {partitions: 2, late: true}, {partitions: 2, late: true, reuses: true}} {
		for seed := range uint64(seeds) {
			t.Run(fmt.Sprintf("late %t reuses %t seed %d", mode.late, mode.reuses, seed), func(t *testing.T) {
				m := mode
				m.database, m.random = newDatabase(t), rand.New(rand.NewPCG(seed, 0))
				m.rows, m.keys = map[int][2]string{}, [6]int{0, 1, 2, 3, 4, 5}
				want, warned := m.run()
				if m.late && m.reuses && warned { // another row may have replaced one before its move came
					want = m.withLostValues(want)
				}
				m.expect("t", "_key long longer", want...)
				if state := m.load("t").Properties["sluice.removed.w"]; strings.Contains(state, "waiting") {
					t.Errorf("rows still wait: %s", state)
				}
			})
		}
	}
}

// withLostValues puts the placeholder into want where the table has it.
func (m *model) withLostValues(want []string) []string {
	slices.Sort(want)
	got := m.query("t", "_key", "long", "longer")
	for i := range min(len(got), len(want)) {
		values := strings.Fields(want[i])
		for j, value := range strings.Fields(got[i]) {
			if value == unavailable {
				values[j] = value
			}
		}
		want[i] = strings.Join(values, " ")
	}
	return want
}

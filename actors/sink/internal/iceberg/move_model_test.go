package iceberg

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/rewrite"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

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
	// forgets says that the table loses some of its moves, as beyond its limits.
	forgets bool
	clockMs int64 // of the connector

	letterEvery, checkEvery int  // on average, in rows and in commits
	warned                  bool // of placeholders
}

func (m *model) send(list ...keyChange) {
	for _, e := range list {
		m.clockMs++
		e.partition, e.offset, e.timeMs = e.id%m.partitions, m.clockMs, 1_700_000_001_000+m.clockMs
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
		gone := m.change("d", id, "")[0]
		m.send(gone)
		if m.random.IntN(2) == 0 {
			gone.body = ""
			m.send(gone)
		}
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
		if m.late && e.body != "" && !strings.Contains(e.body, `"op":"d"`) && m.random.IntN(m.letterEvery) == 0 {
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

// forget removes each move from the table's file by the toss of a coin.
func (m *model) forget() {
	t := m.load("t")
	removed, err := writer("w").removed(t)
	m.must(err)
	if removed.Moves.Name == "" {
		return
	}
	path := m.dirOf("t") + "/metadata/" + removed.Moves.Name
	content, err := os.ReadFile(path)
	m.must(err)
	text, err := compression.OpenGzip(bytes.NewReader(content))
	m.must(err)
	content, err = io.ReadAll(text)
	m.must(errors.Join(err, text.Close()))
	var kept []byte
	var columns json.RawMessage
	for line := range bytes.Lines(content) {
		var members map[string]json.RawMessage
		m.must(json.Unmarshal(line, &members))
		if members["columns"] != nil {
			columns = members["columns"]
		} else if columns != nil {
			members["columns"] = columns
		}
		if m.random.IntN(2) == 0 {
			line, err = json.Marshal(members)
			m.must(err)
			kept = append(append(kept, line...), '\n')
		}
	}
	var file bytes.Buffer
	out := compression.Gzip.NewWriter(&file)
	_, err = out.Write(kept)
	m.must(errors.Join(err, out.Close(), os.WriteFile(path, file.Bytes(), 0o600)))
	removed.Moves.Size = int64(file.Len())
	_, err = m.catalog.Commit(m.t.Context(), t, catalog.Change{Properties: map[string]string{writer("w").removedProperty(): removed.String()}})
	m.must(err)
}

func (m *model) commitRead() {
	m.commit()
	warning := m.statusOf("t").Warning
	m.warned = m.warned || strings.Contains(warning, "no earlier row") || m.forgets && strings.Contains(warning, "placeholder")
	if m.forgets && m.random.IntN(2) == 0 {
		m.forget()
	}
}

func (m *model) run() {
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
		m.commitRead()
		if m.random.IntN(10) == 0 {
			m.restart()
		}
		if m.random.IntN(m.checkEvery) == 0 {
			m.check()
		}
	}
	m.check()
}

// check lets the sink catch up, and compares the table with the database.
func (m *model) check() {
	for i, list := range m.unread {
		m.read(i, len(list))
	}
	m.commitRead()
	m.redrive(len(m.letters))
	m.commitRead()
	var want []string
	for id, row := range m.rows {
		want = append(want, fmt.Sprint(id, " ", row[0], " ", row[1]))
	}
	if m.warned && (m.forgets || m.late && m.reuses) { // another row may have replaced one before its move came
		want = m.withLostValues(want)
	}
	m.expect("t", "_key long longer", want...)
	if state := m.load("t").Properties["sluice.removed.w"]; !m.forgets && strings.Contains(state, "waiting") {
		m.t.Errorf("rows still wait: %s", state)
	}
}

// A cell has its current value. Where that may be gone, it may have the placeholder instead, with a warning.
func TestUnchangedValuesOutliveKeyChangesHoweverTheyAreRead(t *testing.T) {
	tier.Medium(t)
	seeds := 3
	if os.Getenv("SLUICE_FULL") == "1" {
		seeds = tier.Count(10, 2000)
	}
	for _, mode := range []model{
		{partitions: 3, reuses: true},
		{partitions: 2, late: true},
		{partitions: 2, late: true, reuses: true},
		{partitions: 2, late: true, forgets: true},
		{partitions: 2, late: true, reuses: true, forgets: true},
	} {
		for seed := range uint64(seeds) {
			t.Run(fmt.Sprintf("late %t reuses %t forgets %t seed %d", mode.late, mode.reuses, mode.forgets, seed), func(t *testing.T) {
				m := mode
				m.database, m.random = newDatabase(t), rand.New(rand.NewPCG(seed, 0))
				m.rows, m.keys = map[int][2]string{}, [6]int{0, 1, 2, 3, 4, 5}
				m.letterEvery, m.checkEvery = 10, 100
				if seed%2 == 1 { // short lags, in which fewer errors are overwritten
					m.letterEvery, m.checkEvery = 3, 3
				}
				m.run()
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

package table_test

import (
	"errors"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

func plain(text string) datum.Value {
	return datum.Value{Type: datum.Any, Data: []byte(text), IsJSON: true}
}

func TestOnlyAChangeEventHasARow(t *testing.T) {
	for _, c := range []struct {
		event, row string
		err        error
	}{
		{event: `{"op":"u","source":{},"before":{"id":1},"after":{"id":2}}`, row: `{"id":2}`},
		{event: `{"op":"d","source":{},"before":{"id":1},"after":null}`, row: `{"id":1}`},
		{event: `{"op":"t","source":{}}`, row: `{}`},
		{event: `{"op":"m","source":{},"message":{}}`, err: debezium.ErrNoEvent},
		{event: `{"op":"c","source":{},"after":"{}"}`, err: debezium.ErrNoEvent},
		{event: `{"op":"add","source":{},"after":{}}`, err: debezium.ErrNoEvent},
		{event: `{"op":"c","after":{}}`, err: debezium.ErrNoEvent},
		{event: `[]`, err: debezium.ErrNoEvent},
		{event: `{"schema":{},"payload":{}}`, err: debezium.ErrWrapped},
	} {
		var row datum.Value
		e, err := debezium.Open(plain(c.event))
		if err == nil {
			row, err = e.Row()
		}
		if string(row.Data) != c.row || !errors.Is(err, c.err) {
			t.Errorf("%s has the row %s (%v), want %s (%v)", c.event, row.Data, err, c.row, c.err)
		}
	}
}

func TestThePositionFollowsTheDatabasesLog(t *testing.T) {
	for source, want := range map[string]int64{
		`"lsn":7,"txId":9`: 7,
		`"lsn":null`:       0,
		`"file":"mysql.bin.000002","pos":7,"row":1`:                                   2<<36 + 7,
		`"scn":"7","commit_scn":"9"`:                                                  7,
		`"change_lsn":"00000027:00000758:0005","commit_lsn":"00000027:00000760:0001"`: 0x27<<39 + 0x758<<12 + 5,
		`"change_lsn":null,"commit_lsn":"00000027:00000760:000a"`:                     0x27<<39 + 0x760<<12 + 10,
		`"change_lsn":"00ffffff:ffffffff:ffff"`:                                       1<<63 - 1,
		`"change_lsn":"00000001:08000000:0000"`:                                       2<<39 - 1,
		`"change_lsn":"01000000:00000000:0001"`:                                       0,
		`"change_lsn":"00000027:00000758:0005:00"`:                                    0,
		`"change_lsn":"NULL"`:                                                         0,
	} {
		if ms, got := (debezium.Source{Value: plain(`{"ts_ms":1,` + source + `}`)}).Position(); ms != 1 || got != want {
			t.Errorf("%s is at %d ms and position %d, want 1 and %d", source, ms, got, want)
		}
	}
}

func TestEachSourceTableHasItsOwnName(t *testing.T) {
	for source, want := range map[string]string{
		`{"table":"orders","schema":"public","db":"shop","name":"eu"}`:         `eu.shop.public.orders`,
		`{"name":"eu","db":"shop","table":"a.b\\\u00e4"}`:                      `eu.shop.a\.b\\ä`,
		`{"name":"v","db":"","keyspace":"shop","table":"orders","shard":"-8"}`: `v.shop.orders.-8`,
		`{"name":"eu","db":"shop","table":null}`:                               ``,
	} {
		if got := (debezium.Source{Value: plain(source)}).AppendTable(nil); string(got) != want {
			t.Errorf("the table of %s is %s, want %s", source, got, want)
		}
	}
}

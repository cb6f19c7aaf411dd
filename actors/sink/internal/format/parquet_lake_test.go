//go:build long

package format

import (
	"context"
	"encoding/binary"
	"maps"
	"math"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

type topicChannel struct {
	checkpoint.Channel
	delivered bool
}

func (c topicChannel) Recent(context.Context, func(*record.Slab, int)) (bool, error) {
	return c.delivered, nil
}

func begunParquet(t *testing.T, env api.Env, settings map[string]string) *Parquet {
	t.Helper()
	p, err := NewParquet(topologies.SettingsOf(kinds.Serializer, "parquet", settings))
	if err == nil {
		err = p.OpenLake(env, "/lake/file")
	}
	if err == nil {
		err = p.BeginBatch(t.Context(), nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func littleEndian(n int64) string { return string(binary.LittleEndian.AppendUint64(nil, uint64(n))) }

func TestOnlyALakeThatIsKnownToBeNewIsStrict(t *testing.T) {
	const text = `{"type":"record","name":"R","fields":[{"name":"day","type":{"type":"long","logicalType":"time-micros"}},
		{"name":"ms","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"ns","type":{"type":"long","logicalType":"timestamp-nanos"}}]}`
	slab := slabOfRecords(t, []byte(`{"day":"08:30:00.5","ms":-1,"ns":1}`), []byte(`{"day":86400000000,"ms":"infinity","ns":"-infinity"}`))
	for name, c := range map[string]struct {
		env    api.Env
		lake   string
		strict bool
	}{
		"a new topic channel":               {api.Env{Internal: private.Env{Checkpoints: topicChannel{}}}, "auto", true},
		"the same after a restart":          {api.Env{Internal: private.Env{Checkpoints: topicChannel{delivered: true}}, State: api.State{"tables": []byte("strict")}}, "auto", true},
		"one that has delivered":            {api.Env{Internal: private.Env{Checkpoints: topicChannel{delivered: true}}}, "auto", false},
		"one that a release has begun":      {api.Env{Internal: private.Env{Checkpoints: topicChannel{}}, State: api.State{"tables": []byte("new")}}, "auto", false},
		"a new one in an older agent":       {api.Env{Internal: private.Env{Checkpoints: topicChannel{}, FlatPaths: true}}, "auto", true},
		"the setting of that release":       {api.Env{Internal: private.Env{Checkpoints: topicChannel{}}}, "new", false},
		"a new sink behind another channel": {api.Env{}, "auto", true},
		"an older one":                      {api.Env{Internal: private.Env{FlatPaths: true}}, "auto", false},
		"the same with the setting":         {api.Env{Internal: private.Env{FlatPaths: true}}, "strict", true},
	} {
		t.Run(name, func(t *testing.T) {
			file := landed(t, begunParquet(t, c.env, map[string]string{"schema": text, "lake": c.lake}), slab)
			never := littleEndian(math.MaxInt64)
			want := map[string]string{"day": littleEndian(30600_500_000) + "|" + littleEndian(86400_000_000), "ms": littleEndian(-1) + "|" + never}
			if c.strict {
				want = map[string]string{"day": "08:30:00.500000|24:00:00.000000", "ms": littleEndian(-1000) + "|" + never, "ns": "1970-01-01T00:00:00.000000001Z|-infinity"}
			}
			mustHaveColumns(t, file, want)
			if id := parquettest.Read(t, file).Columns["ms"].FieldID; (id == 0) != c.strict {
				t.Errorf("the field id is %d", id)
			}
		})
	}
}

func TestMySQLsTimeBeyondADayLandsInAStrictLake(t *testing.T) {
	const row = `"type":"struct","fields":[{"field":"took","type":"int64","name":"io.debezium.time.MicroTime"}]`
	event := func(micros string) []byte {
		return []byte(`{"schema":{"type":"struct","fields":[{"field":"after",` + row + `}]},"payload":{"op":"c","after":{"took":` + micros + `}}}`)
	}
	p := begunParquet(t, api.Env{}, map[string]string{"input": "connect", "unwrap": "debezium"})
	file := landed(t, p, slabOfRecords(t, event("3020399000000"), event("-5400000000")))
	mustHaveColumns(t, file, map[string]string{"took": "838:59:59.000000|-01:30:00.000000"})
}

func TestAStrictLakeKeepsTheFieldIDsOfItsSchema(t *testing.T) {
	p := begunParquet(t, api.Env{}, map[string]string{"lake": "strict", "schema": `{"type":"record","name":"R","fields":[{"name":"n","type":"long","field-id":7}]}`})
	if id := parquettest.Read(t, landed(t, p, slabOfRecords(t, []byte(`{"n":1}`)))).Columns["n"].FieldID; id != 7 {
		t.Errorf("the field id is %d, want 7", id)
	}
}

func TestAnInferredSchemaAndPlainJSONNameColumnsAlike(t *testing.T) {
	body := []byte(`{"@timestamp":"a","timestamp":"b","log.level":"c","cs(User-Agent)":"d","größe":"e","名前":"f","2xx":"g","ID":"h","id":"i","%":"j"}`)
	want := map[string]string{"timestamp_2": "a", "timestamp": "b", "log_level": "c", "cs_User_Agent": "d", "größe": "e", "名前": "f", "_2xx": "g", "ID": "h", "id_2": "i", "_": "j"}
	var sample formats.Sample
	if err := sample.Add(body); err != nil {
		t.Fatal(err)
	}
	d, err := sample.Schema("R")
	if err != nil {
		t.Fatal(err)
	}
	for _, settings := range []map[string]string{{"schema": d.Text}, {}} {
		mustHaveColumns(t, landed(t, begunParquet(t, api.Env{}, settings), slabOfRecords(t, body)), want)
	}
	for name := range want {
		if again := columnname.Of(name); again != name {
			t.Errorf("the column name %s becomes %s", name, again)
		}
	}
}

func TestAnAddedColumnYieldsToAMemberThatHasItsName(t *testing.T) {
	env, slab := api.Env{State: api.State{}}, slabOfRecords(t, []byte(`{"_key":"own"}`))
	env.Keep = func(_ context.Context, state api.State) error {
		maps.Copy(env.State, state)
		return nil
	}
	p := begunParquet(t, env, nil)
	landed(t, p, slab)
	if err := p.SaveTables(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustHaveColumns(t, landed(t, begunParquet(t, env, map[string]string{"headerColumns": "key"}), slab), map[string]string{"_key": "own", "_key_2": "k"})
}

func TestPlainJSONMayBeginWithoutAColumn(t *testing.T) {
	for _, settings := range []map[string]string{{}, {"tombstones": "row", "recordColumns": "key"}} {
		file := landed(t, begunParquet(t, api.Env{}, settings), slabOfRecords(t, []byte(`{"a":null}`), []byte(`7`)))
		mustHaveColumns(t, file, map[string]string{"_unknown": `|{"@body":7}`})
	}
}

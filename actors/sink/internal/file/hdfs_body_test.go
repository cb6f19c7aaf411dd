package file_test

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/schematest"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/timecases"
)

// landEach delivers each body in a run of its own, and returns the folder and the columns of each file.
func landEach(t *testing.T, d *schema.Decoder, settings map[string]string, bodies ...string) (files []string) {
	t.Helper()
	return landEachIn(t, "/line=%{body.line}/%Y-%m-%d", d, settings, bodies...)
}

// landEachIn removes the settings whose value is "-".
func landEachIn(t *testing.T, folders string, d *schema.Decoder, settings map[string]string, bodies ...string) (files []string) {
	t.Helper()
	w, dir := &world{}, t.TempDir()
	settings["hdfs.timeZone"] = cmp.Or(settings["hdfs.timeZone"], "UTC")
	for _, body := range bodies {
		env := w.env(true)
		env.Internal.Schemas = d
		s, err := file.HDFS(local.Open)(parquetSettings(dir+folders, settings), env)
		if err != nil {
			t.Fatal(err)
		}
		batch := batchOf(body)
		batch.Views[0].Slab.SetHeader(0, "timestamp", []byte("1700000000000"))
		deliverAndCommit(t, w, s, batch)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	names, _ := filepath.Glob(dir + "/*/*/*.parquet")
	for _, name := range names {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, fmt.Sprint(strings.TrimPrefix(filepath.Dir(name), dir), slices.Sorted(maps.Keys(parquettest.Read(t, content).Columns))))
	}
	return files
}

func TestFoldersFollowTheBodyAndOnlyANewLakeRenamesTheirColumns(t *testing.T) {
	for lake, column := range map[string]string{"existing": "[_unknown line]", "auto": "[_unknown line_2]", "new": "[_unknown line_2]"} {
		got := landEach(t, nil, map[string]string{"timeField": "o.at", "serializer.lake": lake},
			`{"line":"a","o":{"at":"2020-01-01T00:30:00+01:00"}}`, `{"line":"b","o":{"at":1600000000}}`, `{"line":"c"}`)
		if want := []string{"/line=a/2019-12-31" + column, "/line=b/2020-09-13" + column, "/line=c/2023-11-14" + strings.Replace(column, "_unknown ", "", 1)}; !slices.Equal(got, want) {
			t.Errorf("with lake = %s the files are %q, want %q", lake, got, want)
		}
	}
}

func TestATimeFieldIsReadAsEverywhereElse(t *testing.T) {
	tier.Medium(t)
	for _, c := range timecases.All {
		if c.Format != "" {
			continue
		}
		settings := map[string]string{"timeField": "ts", "hdfs.timeZone": strings.Replace(c.Zone, "+", "GMT+", 1)}
		got := landEachIn(t, "/t=%t/x", nil, settings, `{"line":"a","ts":`+c.JSON()+`}`)
		want := fmt.Sprintf("/t=%d/x[_unknown line]", c.Instant(t, time.UnixMilli(1700000000000)).UnixMilli())
		if !slices.Equal(got, []string{want}) {
			t.Errorf("%v: the files are %q, want %q", c, got, want)
		}
	}
}

func TestFoldersAndColumnsOutlastARenameAndARestart(t *testing.T) {
	const text = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { string %s = 1; google.protobuf.Timestamp %s = 2; }`
	d := schematest.Decoder("", schema.Definition{Type: schema.Protobuf, Text: fmt.Sprintf(text, "line", "at")},
		schema.Definition{Type: schema.Protobuf, Text: fmt.Sprintf(text, "route", "when")})
	got := landEach(t, d, map[string]string{"timeField": "at", "serializer.lake": "new", "serializer.schema": "", "serializer.input": "registry"},
		string(schematest.Record(t, d, 1, `{"line":"a","at":"1969-07-20T20:17:00Z"}`)),
		string(schematest.Record(t, d, 2, `{"route":"b","when":"2020-01-01T00:00:00.000000001Z"}`)))
	if want := []string{"/line=a/1969-07-20[at line_2]", "/line=b/2020-01-01[_unknown at line_2]"}; !slices.Equal(got, want) {
		t.Errorf("the files are %q, want %q", got, want)
	}
}

func TestPathsTakeARenamedFieldsNewNameButNoTimeWithoutADate(t *testing.T) {
	const text = `{"type":"record","name":"R","fields":[{"name":%s,"type":"string"},{"name":%s,"type":["null",{"type":"int","logicalType":"date"}]}]}`
	d := schematest.Decoder("", schema.Definition{Type: schema.Avro, Text: fmt.Sprintf(text, `"route"`, `"at"`)},
		schema.Definition{Type: schema.Avro, Text: fmt.Sprintf(text, `"line","aliases":["route"]`, `"until","aliases":["at"]`)})
	got := landEach(t, d, map[string]string{"timeField": "until", "serializer.schema": "", "serializer.input": "registry"},
		string(schematest.Record(t, d, 1, `{"route":"a","at":null}`)),
		string(schematest.Record(t, d, 2, `{"line":"b","until":"2020-01-01"}`)),
		string(schematest.Record(t, d, 2, `{"line":"c","until":"infinity"}`)))
	if want := []string{"/line=b/2020-01-01[at route]", "/line=c/2023-11-14[at route]"}; len(got) != 3 || !slices.Equal(got[1:], want) {
		t.Errorf("the files are %q, want one and then %q", got, want)
	}
}

func TestEveryInputTakesTheSamePaths(t *testing.T) {
	const nested, flat = `{"@timestamp":"2024-03-05T10:00:00Z","log":{"level":"a"},"l":["x"]}`, `{"@timestamp":"2024-03-05T10:00:00Z","log.level":"a","l":["x"],"k":{"a.io/name":"y"}}`
	d := schematest.Decoder("", schema.Definition{Type: schema.JSON, Text: `{"properties":{"n":{"type":"integer"}}}`})
	for input, settings := range map[string]map[string]string{
		"fixed":    {"serializer.schema": `{"type":"record","name":"R","fields":[{"name":"n","type":["null","int"]}]}`},
		"plain":    {"serializer.schema": "-"},
		"registry": {"serializer.schema": "-", "serializer.input": "registry"},
	} {
		for _, c := range []struct{ timeField, folder, body, want string }{
			{"@timestamp", "%{body.log.level}", nested, "a"},
			{"['@timestamp']", "%{body.log.level}", flat, "a"},
			{"$.@timestamp", "%{body['log.level']}", flat, "a"},
			{"@timestamp", "%{body['log.level']}", nested, "__HIVE_DEFAULT_PARTITION__"},
			{"@timestamp", "%{body.k['a.io/name']}", flat, "y"},
			{"@timestamp", "%{body.l[0]}", flat, "x"},
			{"@timestamp", "%{body.@timestamp}", flat, "2024-03-05T10%3A00%3A00Z"},
		} {
			settings["timeField"] = c.timeField
			if input == "registry" {
				c.body = string(schematest.Record(t, d, 1, c.body))
			}
			got := landEachIn(t, "/v="+c.folder+"/%Y-%m-%d", d, settings, c.body)
			if len(got) != 1 || !strings.HasPrefix(got[0], "/v="+c.want+"/2024-03-05[") {
				t.Errorf("%s with %+v: the files are %q", input, c, got)
			}
		}
	}
}

func TestPlainJSONHasATableForEachDirectoryThatIsNoPartition(t *testing.T) {
	settings := map[string]string{"serializer.schema": "-", "serializer.headerColumns": "timestamp"}
	got := landEachIn(t, "/%{body.app}/line=%{body.line}", nil, settings, `{"app":"a","line":1,"x":1}`, `{"app":"a","line":2,"y":1}`, "\ufeff"+`{"app":"b","line":1}`)
	want := []string{"/a/line=1[_timestamp _unknown app line_2 x]", "/a/line=2[_timestamp _unknown app line_2 x y]", "/b/line=1[_timestamp _unknown app line_2]"}
	if !slices.Equal(got, want) {
		t.Errorf("the files are %q, want %q", got, want)
	}
}

func TestADeletionWithoutItsTimeLandsOnTheDayOfTheChange(t *testing.T) {
	const source = `"source":{"ts_ms":1600000000000}`
	got := landEach(t, nil, map[string]string{"serializer.schema": "-", "serializer.unwrap": "debezium", "timeField": "placed"},
		`{"op":"c","before":null,"after":{"line":"a","placed":"1970-01-01T00:00:00Z"},`+source+`}`,
		`{"op":"d","before":{"line":"b","placed":0},"after":null,`+source+`}`,
		`{"op":"d","before":{"line":"c","placed":"1970-01-01T00:00:00Z"},"after":null,`+source+`}`,
		`{"op":"d","before":{"line":"d","placed":null},"after":null,`+source+`}`,
		`{"op":"d","before":{"line":"e","placed":"2001-02-03T04:05:06Z"},"after":null,`+source+`}`,
		`{"op":"t",`+source+`}`)
	for i, want := range []string{"__HIVE_DEFAULT_PARTITION__/2020-09-13", "a/1970-01-01", "b/2020-09-13", "c/2020-09-13", "d/2020-09-13", "e/2001-02-03"} {
		if len(got) != 6 || got[i] != "/line="+want+"[_op _source _unknown line_2 placed]" {
			t.Fatalf("the files are %q, want one in %s", got, want)
		}
	}
}

func TestAGivenSchemasFilesGainTheColumnForUnknownMembersWhenOneComes(t *testing.T) {
	w, dir := &world{}, t.TempDir()
	s, err := file.HDFS(local.Open)(parquetSettings(dir, map[string]string{"hdfs.rollCount": "0"}), w.env(true))
	if err != nil {
		t.Fatal(err)
	}
	deliverAndCommit(t, w, s, batchOf(`{"line":"a"}`, `{"line":"b","more":1}`, `{"line":"c"}`))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	var got []string
	names, _ := filepath.Glob(dir + "/*.parquet")
	for _, name := range names {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		columns := parquettest.Read(t, content).Columns
		got = append(got, fmt.Sprint(slices.Sorted(maps.Keys(columns)), columns["line"].Strings()))
	}
	if want := []string{"[line] [a]", "[_unknown line] [b c]"}; !slices.Equal(got, want) {
		t.Errorf("the files are %q, want %q", got, want)
	}
}

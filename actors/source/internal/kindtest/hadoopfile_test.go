package kindtest_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/hadoopfile"
	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	sinks "github.com/sluicehq/sluice/actors/sink/builtin"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

var bodies = []string{"one", "", strings.Repeat("long ", 30_000), "four"}

// written returns the file that an hdfs sink makes of bodies, each in a batch of its own.
func written(t testing.TB, fileType, codec, writeFormat string) (name string, data []byte) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	values := map[string]topologies.Value{
		"hdfs.path": {Text: "file://" + dir}, "hdfs.fileType": {Text: fileType}, "hdfs.writeFormat": {Text: writeFormat}, "hdfs.rollSize": {Text: "0"},
	}
	if codec != "" {
		values["hdfs.codeC"] = topologies.Value{Text: codec}
	}
	kind, _ := kinds.Lookup(kinds.Sink, "hdfs")
	s, err := sinks.Kinds(nil).New(topologies.NewSettings(kind, "k1", values), sinkapi.Env{
		Log: slog.New(slog.DiscardHandler), Counters: new(sinkapi.Counters), Keep: func(context.Context, sinkapi.State) error { return nil },
	})
	must(err)
	for i, body := range bodies {
		slab := record.NewSlab(len(body))
		slab.Append([]byte(body))
		slab.SetHeader(0, "timestamp", []byte(strconv.Itoa(1000+i)))
		must(s.Deliver(t.Context(), &sinkapi.Batch{Views: []record.View{slab.View()}, First: -1}))
		pending := s.(sinkapi.Durable).Pending()
		_, err := pending.Sync()
		must(err)
		pending.Committed()
	}
	must(s.Close())
	names, _ := filepath.Glob(filepath.Join(dir, "*"))
	if len(names) != 1 {
		t.Fatalf("the sink wrote %q", names)
	}
	data, err = os.ReadFile(names[0])
	must(err)
	return names[0], data
}

func decompress(name string, data []byte) ([]byte, error) {
	r, err := hadoopfile.CodecOfFile(name)(bufio.NewReader(bytes.NewReader(data)))
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return io.ReadAll(io.LimitReader(r, 1<<20))
}

func entries(data []byte) (all []string, err error) {
	f, err := hadoopfile.OpenSequenceFile(bytes.NewReader(data))
	for err == nil {
		var e hadoopfile.Entry
		if e, err = f.Next(); err == nil {
			all = append(all, fmt.Sprintf("%d %s", e.Key, e.Value))
		}
	}
	return all, err
}

var readable = []string{"gzip", "deflate", "snappy", "lz4", "zstd", "bzip2"}

func TestCompressedStreamsOfTheSinkAreRead(t *testing.T) {
	for _, codec := range readable {
		name, data := written(t, "CompressedStream", codec, "Text")
		if got, err := decompress(name, data); err != nil || string(got) != strings.Join(bodies, "\n")+"\n" {
			t.Errorf("%s: %d bytes, error %v", codec, len(got), err)
		}
		if _, err := decompress(name, data[:len(data)-2]); err == nil {
			t.Errorf("%s: a truncated file was accepted", codec)
		}
	}
}

func TestSequenceFilesOfTheSinkAreRead(t *testing.T) {
	var want []string
	for i, body := range bodies {
		want = append(want, fmt.Sprint(1000+i, " ", body))
	}
	for i, codec := range append([]string{"", ""}, readable...) {
		_, data := written(t, "SequenceFile", codec, []string{"Text", "Writable"}[i%2])
		if got, err := entries(data); err != io.EOF || !slices.Equal(got, want) {
			t.Errorf("codec %q: %.20q, error %v", codec, got, err)
		}
		if got, err := entries(data[:len(data)-2]); err == io.EOF || len(got) == len(want) {
			t.Errorf("codec %q: a truncated file gave %d records and %v", codec, len(got), err)
		}
	}
}

func FuzzSequenceFile(f *testing.F) {
	for _, codec := range []string{"", "snappy"} {
		_, data := written(f, "SequenceFile", codec, "Text")
		f.Add(data[:min(len(data), 400)])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if all, _ := entries(data); len(all) > 0 && !bytes.HasPrefix(data, []byte(hadoopfile.SequenceFileMagic)) {
			t.Error("records from a file of another format")
		}
	})
}

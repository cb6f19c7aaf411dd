package file_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/persistence/record"
)

const avroBodiesSerializer = "org.apache.flume.sink.hdfs.AvroEventSerializer$Builder"

type schemasBackend struct{ file.Backend }

func (schemasBackend) OpenFile(_ context.Context, path string) (io.ReadCloser, error) {
	switch path {
	case "/ok.avsc":
		return io.NopCloser(strings.NewReader(`"string"`)), nil
	case "/gone.avsc":
		return nil, fs.ErrNotExist
	}
	return nil, errors.New("connection refused")
}

func TestSchemasAreReadOnlyFromTheSinksOwnCluster(t *testing.T) {
	withDefaultFS(t, "")
	open := func(at file.Location) (file.Backend, error) {
		b, err := storesOnDisk(t.TempDir())(at)
		return schemasBackend{b}, err
	}
	env, dead := (&world{}).env(true), false
	env.DeadLetter = func(*record.Slab, int, string, string) { dead = true }
	s, err := sinkAt(open, env, "hdfs://nn/logs", "serializer", avroBodiesSerializer)
	if err != nil {
		t.Fatal(err)
	}
	defer s.(api.Abandoner).Abandon()
	for url, want := range map[string]struct{ dead, retried bool }{
		"hdfs:///ok.avsc":      {},
		"hdfs://nn/ok.avsc":    {},
		"hdfs://other/ok.avsc": {dead: true},
		"hdfs:///gone.avsc":    {dead: true},
		"hdfs:///a:b.avsc":     {dead: true},
		"hdfs:///down.avsc":    {retried: true},
	} {
		batch := batchOf("\x02a")
		batch.Views[0].Slab.SetHeader(0, "flume.avro.schema.url", []byte(url))
		dead = false
		if err := s.Deliver(t.Context(), batch); dead != want.dead || (err != nil) != want.retried {
			t.Errorf("schema %s: dead letter %t and error %v, want %+v", url, dead, err, want)
		}
	}
	for _, path := range []string{"hdfs://other/logs", "file:///logs"} {
		_, err := sinkAt(open, env, path, "serializer", avroBodiesSerializer, "serializer.schemaURL", "hdfs://nn/ok.avsc")
		if !strings.Contains(fmt.Sprint(err), "serializer.schemaURL: a schema must be a local file, or in the HDFS that the sink writes to") {
			t.Errorf("a schema in another store than %s: %v", path, err)
		}
	}
}

package webhdfs_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	"github.com/sluicehq/sluice/actors/sink/internal/file/webhdfs"
)

func TestCrashSuite(t *testing.T) {
	newDir := webhdfs.StartSuite(t)
	destination := func(*testing.T) backendtest.Destination {
		d := newDir()
		return backendtest.Destination{
			Dir: d.Dir, Open: d.Open,
			Files: func(t *testing.T) (contents [][]byte) {
				for _, content := range d.Files(t) {
					contents = append(contents, []byte(content))
				}
				return contents
			},
			Unpublished: func(t *testing.T) (names []string) {
				for name := range d.Files(t) {
					if strings.HasSuffix(name, ".tmp") {
						names = append(names, name)
					}
				}
				return names
			},
			Break: func(*testing.T) func() {
				d.Down.Store(true)
				return func() { d.Down.Store(false) }
			},
		}
	}
	backendtest.Run(t, destination)
	t.Run("an old record truncates no newer events", func(t *testing.T) {
		d := newDir()
		b, err := d.Open(func() error { return nil })(file.Location{Dir: d.Dir, Replays: true})
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		if want, got := backendtest.RecoverFromOldRecords(t, b, d.Dir), d.Files(t); !maps.Equal(got, want) {
			t.Errorf("the files are %q, want %q", got, want)
		}
		backendtest.RecoverBeforeTheMark(t, d.Open(func() error { return nil }), file.Location{Dir: d.Dir})
	})
	t.Run("failover", func(t *testing.T) { backendtest.FailOverAtEveryCall(t, destination) })
	t.Run("repack", func(t *testing.T) { backendtest.RepackAtEveryCall(t, destination, "hdfs", false) })
	t.Run("widen", func(t *testing.T) { backendtest.WidenAtEveryCall(t, destination, false) })
	t.Run("parquet", func(t *testing.T) { backendtest.ParquetCrashAtEveryCall(t, destination, "hdfs") })
}

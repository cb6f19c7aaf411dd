package file_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestAFileIsRecognizedUnderAnotherDeviceNumber(t *testing.T) {
	for name, c := range map[string]struct {
		change  []string // fields of its record
		drop    string
		content string
		want    []string
	}{
		"device":               {change: []string{"dev"}, want: []string{"committed"}},
		"record without head":  {change: []string{"dev"}, drop: "head", want: []string{"committed"}},
		"device and inode":     {change: []string{"dev", "ino"}, want: []string{"committed"}},
		"another volume's own": {change: []string{"dev"}, content: "somebody else's\n", want: []string{"somebody else's"}},
	} {
		t.Run(name, func(t *testing.T) {
			w, dir := crashed(t)
			for key, value := range w.state {
				var rec map[string]json.RawMessage
				if err := json.Unmarshal(value, &rec); err != nil {
					t.Fatal(err)
				}
				for _, field := range c.change {
					rec[field] = json.RawMessage("4294967001")
				}
				delete(rec, c.drop)
				w.state[key], _ = json.Marshal(rec)
			}
			if c.content != "" {
				if err := os.WriteFile(filepath.Join(dir, "lines-0000.tmp"), []byte(c.content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if err := lineSink(t, w.env(true), dir, ".tmp").Close(); err != nil {
				t.Fatal(err)
			}
			if got := lineFiles(t, dir); !slices.Equal(got, c.want) {
				t.Errorf("the file holds %q, want %q", got, c.want)
			}
		})
	}
}

func TestASinkBeginsANewFileWhenItsFileIsDeleted(t *testing.T) {
	for kind, settings := range map[string]func(dir string) map[string]string{
		"file_roll": func(dir string) map[string]string { return map[string]string{"sink.directory": dir} },
		"hdfs": func(dir string) map[string]string {
			return map[string]string{"hdfs.path": "file://" + dir, "hdfs.fileType": "DataStream"}
		},
	} {
		w, dir := &world{}, t.TempDir()
		s, err := fileKinds.New(topologies.SettingsOf(kinds.Sink, kind, settings(dir)), w.env(true))
		if err != nil {
			t.Fatal(err)
		}
		deliver(t, s, "before")
		if err := os.Remove(filepath.Join(dir, names(t, dir)[0])); err != nil {
			t.Fatal(err)
		}
		deliver(t, s, "after")
		s.(api.Abandoner).Abandon()
		if got := lineFiles(t, dir); !slices.Equal(got, []string{"after"}) {
			t.Errorf("%s: the directory holds %q, want what came after the deletion", kind, got)
		}
	}
}

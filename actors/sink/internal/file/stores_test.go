package file_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestFileRollKeepsTheRecordsOfRemoteFiles(t *testing.T) {
	w, root, dir := &world{}, t.TempDir(), t.TempDir() // dir is a path on both sides
	crashAt(t, w, storesOnDisk(root), "s3a://old"+dir)

	settings := topologies.SettingsOf(kinds.Sink, "file_roll", map[string]string{"sink.directory": t.TempDir()})
	s, err := file.FileRoll(local.Open)(settings, w.env(true))
	if err == nil {
		err = s.Close()
	}
	if err != nil {
		t.Fatal(err)
	}

	restartAt(t, w.env(true), storesOnDisk(root), "s3a://old"+dir)
	expectPublished(t, w, root+"/old"+dir)
}

package file_test

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestCompatGivesFlumesZoneAndKeysOnlyToNewSinks(t *testing.T) {
	for _, c := range []struct {
		compat, earlier bool
		zone            string
		key             uint64
	}{
		{zone: "+0800", key: 1_700_000_000_000},
		{compat: true, zone: "+0000", key: 1_700_000_000},
		{compat: true, earlier: true, zone: "+0800", key: 1_700_000_000_000},
	} {
		w, dir := &world{}, t.TempDir()
		env := w.env(true)
		env.Compat, env.Internal.FlatPaths = c.compat, c.earlier
		texts := map[string]string{"hdfs.path": "file://" + dir + "/%z", "hdfs.timeZone": "UTC+8"}
		s, err := file.HDFS(local.Open)(topologies.SettingsOf(kinds.Sink, "hdfs", texts), env)
		if err != nil {
			t.Fatal(err)
		}
		deliverAndCommit(t, w, s, stamped("1700000000"))
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		paths, contents := hdfsFiles(t, dir)
		if filepath.Dir(paths[0]) != c.zone || !bytes.Contains(contents[paths[0]], binary.BigEndian.AppendUint64(nil, c.key)) {
			t.Errorf("%+v: files %q", c, contents)
		}
	}
}

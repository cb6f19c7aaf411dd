package kindtest_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/source/builtin"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

var builtIn = builtin.Kinds()

// What explain says to work is read; so a text that is no number cannot pass unseen.
func TestEveryNumberThatASourceIsSaidToMindIsRead(t *testing.T) {
	dir := t.TempDir()
	needed := map[string]string{
		"bind": "127.0.0.1", "port": "0", "ports": "0", "command": "true", "spoolDir": dir,
		"filegroups": "f", "filegroups.f": dir + "/log", "positionFile": dir + "/positions.json",
		"kafka.bootstrap.servers": "127.0.0.1:1", "kafka.topics": "t",
	}
	numbers := []kinds.Type{kinds.Int, kinds.Long, kinds.Duration}
	for _, k := range kinds.All(kinds.Source) {
		for _, p := range k.Properties {
			if k.Support == kinds.Missing || p.Support != kinds.Works || p.Lenient || !slices.Contains(numbers, p.Type) {
				continue
			}
			texts := maps.Clone(needed)
			texts[p.Name] = "x"
			s := topologies.SettingsOf(kinds.Source, k.Name, texts)
			_, _ = builtIn.New(s, sourcetest.Env(t))
			if !slices.ContainsFunc(s.Failures(), func(f *topologies.Failure) bool { return f.Property == p.Name }) {
				t.Errorf("%s: %s is said to work as in Flume, and is not read", k.Name, p.Name)
			}
		}
	}
}

package source_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// judged finds the kinds that a test hands to the shared suite.
var judged = regexp.MustCompile(`sourcetest\.Subject\{\s*Kind:\s*"([^"]+)"`)

// Whoever adds a source lets the shared suite judge it.
func TestEverySourceIsJudgedByTheSharedSuite(t *testing.T) {
	names, err := filepath.Glob("internal/*/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range judged.FindAllSubmatch(text, -1) {
			seen[string(m[1])] = true
		}
	}
	for _, k := range kinds.All(kinds.Source) {
		if k.Support == kinds.Missing {
			continue
		}
		if !seen[k.Name] {
			t.Errorf("no test runs sourcetest.Run for the kind %s", k.Name)
		}
		if !slices.ContainsFunc(names, func(name string) bool { return filepath.Base(name) == k.Name+"_test.go" }) {
			t.Errorf("source %s has no test file of its own in a package under internal/", k.Name)
		}
	}
}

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
			_, _ = source.New(s, sourcetest.Env(t))
			if !slices.ContainsFunc(s.Failures(), func(f *topologies.Failure) bool { return f.Property == p.Name }) {
				t.Errorf("%s: %s is said to work as in Flume, and is not read", k.Name, p.Name)
			}
		}
	}
}

package storeplace_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/storeplace"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// makeStore makes a store in dir, as an agent does that runs there.
func makeStore(t *testing.T, dir string) {
	t.Helper()
	s, err := persistence.Open(dir, persistence.Options{Log: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Error(err) }})
	if err == nil {
		err = s.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
}

// agentOf has a file channel for each name, with its checkpoints below home.
func agentOf(home string, channels ...string) *topologies.Agent {
	a := &topologies.Agent{Name: "a1"}
	for _, c := range channels {
		a.Channels = append(a.Channels, component(kinds.Channel, c, "file", map[string]string{"checkpointDir": filepath.Join(home, c)}))
	}
	return a
}

func TestAnAgentFindsItsStoreWhateverTheOrderOfItsChannels(t *testing.T) {
	home := t.TempDir()
	store := filepath.Join(home, "c1", "sluice")
	makeStore(t, store)
	for _, channels := range [][]string{{"c1"}, {"c1", "c0"}, {"c0", "c1"}, {"c0", "c1", "c1"}} {
		if got, why, err := storeplace.Of(agentOf(home, channels...), home).Find(); err != nil || got != store || why != "in checkpointDir of channel c1" {
			t.Errorf("channels %v: got %q (%s), %v; want %s", channels, got, why, err, store)
		}
	}
	nameless := agentOf(home, "c0")
	nameless.Channels = append(nameless.Channels, component(kinds.Channel, "c2", "file", nil))
	store = filepath.Join(home, ".flume", "sluice", "a1")
	makeStore(t, store)
	if got, _, err := storeplace.Of(nameless, home).Find(); err != nil || got != store {
		t.Errorf("a channel without checkpointDir: got %q, %v; want %s", got, err, store)
	}
}

// Agents of one name, with configurations of their own, may keep their position files
// in one directory.
func TestAnAgentWithAPlaceOfItsOwnTakesNoStoreOfANamesake(t *testing.T) {
	home := t.TempDir()
	makeStore(t, filepath.Join(home, "sluice-a1"))
	makeStore(t, filepath.Join(home, ".flume", "sluice", "a1"))
	a := agentOf(home, "c1")
	a.Sources = append(a.Sources, component(kinds.Source, "r1", "TAILDIR", map[string]string{"positionFile": filepath.Join(home, "r1.json")}))
	want := filepath.Join(home, "c1.sluice")
	if got, why, err := storeplace.Of(a, home).Find(); err != nil || got != want {
		t.Errorf("got %q (%s), %v; want %s", got, why, err, want)
	}
}

func TestOfSeveralStoresNoneIsChosen(t *testing.T) {
	home := t.TempDir()
	makeStore(t, filepath.Join(home, "c0", "sluice"))
	makeStore(t, filepath.Join(home, "c1", "sluice"))
	_, _, err := storeplace.Of(agentOf(home, "c0", "c1"), home).Find()
	for _, want := range []string{filepath.Join(home, "c0", "sluice"), filepath.Join(home, "c1", "sluice"), "--data"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s in it", err, want)
		}
	}
}

func TestAnAgentFindsItsStoreWhenTheChannelIsGoneThatNamedItsPlace(t *testing.T) {
	home := t.TempDir()
	store := filepath.Join(home, "c0", "sluice")
	makeStore(t, store)
	for range 2 {
		if err := storeplace.Of(agentOf(home, "c0", "c1"), home).Link(store); err != nil {
			t.Fatal(err)
		}
	}
	for _, channels := range [][]string{{"c1"}, {"c1", "c0"}, {"c2", "c1"}} {
		if got, why, err := storeplace.Of(agentOf(home, channels...), home).Find(); err != nil || got != store {
			t.Errorf("channels %v: got %q (%s), %v; want %s", channels, got, why, err, store)
		}
	}
}

func TestAChannelThatBecomesAnotherAgentsDoesNotBringTheStoreAlong(t *testing.T) {
	home := t.TempDir()
	store := filepath.Join(home, "c0", "sluice")
	makeStore(t, store)
	if err := storeplace.Of(agentOf(home, "c0", "c1"), home).Link(store); err != nil {
		t.Fatal(err)
	}
	other := agentOf(home, "c1")
	other.Name = "a2"
	want := filepath.Join(home, "c1.sluice")
	if got, why, err := storeplace.Of(other, home).Find(); err != nil || got != want {
		t.Errorf("got %q (%s), %v; want %s", got, why, err, want)
	}
}

// Agents of one name may share the home directory, too.
func TestAStoreElsewhereIsNotThatOfANamesakeInTheHomeDirectory(t *testing.T) {
	home := t.TempDir()
	store, inHome := filepath.Join(home, "c0", "sluice"), filepath.Join(home, ".flume", "sluice", "a1")
	makeStore(t, store)
	nameless := component(kinds.Channel, "c2", "file", nil)
	mixed := agentOf(home, "c0")
	mixed.Channels = append(mixed.Channels, nameless)
	if err := storeplace.Of(mixed, home).Link(store); err != nil {
		t.Fatal(err)
	}
	memory := &topologies.Agent{Name: "a1", Channels: []topologies.Component{component(kinds.Channel, "c1", "memory", nil)}}
	if got, why, err := storeplace.Of(memory, home).Find(); err != nil || got != inHome {
		t.Errorf("the namesake: got %q (%s), %v; want %s", got, why, err, inHome)
	}
	makeStore(t, inHome)
	for _, a := range []*topologies.Agent{mixed, {Name: "a1", Channels: []topologies.Component{nameless}}} {
		if got, why, err := storeplace.Of(a, home).Find(); err != nil || got != store {
			t.Errorf("%d channels: got %q (%s), %v; want %s", len(a.Channels), got, why, err, store)
		}
	}
}

func TestANewStoreLiesWhereALinkOfTheOperatorLeads(t *testing.T) {
	home := t.TempDir()
	place, disk := filepath.Join(home, "c0", "sluice"), filepath.Join(home, "disk")
	if err := errors.Join(os.Mkdir(filepath.Dir(place), 0o700), os.Symlink(disk, place)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := storeplace.Of(agentOf(home, "c0"), home).Find(); err == nil || !strings.Contains(err.Error(), disk) {
		t.Errorf("the disk is not there: got %v, want that %s is missing", err, disk)
	}
	if err := os.Mkdir(disk, 0o700); err != nil {
		t.Fatal(err)
	}
	if got, why, err := storeplace.Of(agentOf(home, "c0"), home).Find(); err != nil || got != place {
		t.Errorf("the disk is empty: got %q (%s), %v; want %s", got, why, err, place)
	}
}

func TestAStoreThatWasMovedIsNotReplacedByANewOne(t *testing.T) {
	home := t.TempDir()
	store, moved := filepath.Join(home, "c0", "sluice"), filepath.Join(home, "c2", "sluice")
	makeStore(t, store)
	if err := storeplace.Of(agentOf(home, "c0", "c1"), home).Link(store); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Mkdir(filepath.Dir(moved), 0o700), os.Rename(store, moved)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := storeplace.Of(agentOf(home, "c1"), home).Find(); err == nil || !strings.Contains(err.Error(), store) {
		t.Errorf("nothing says where it is: got %v, want that it lay in %s", err, store)
	}
	both := agentOf(home, "c1", "c2")
	if got, _, err := storeplace.Of(both, home).Find(); err != nil || got != moved {
		t.Errorf("a channel names its place: got %q, %v; want %s", got, err, moved)
	}
	if err := storeplace.Of(both, home).Link(moved); err != nil {
		t.Fatal(err)
	}
	if got, _, err := storeplace.Of(agentOf(home, "c1"), home).Find(); err != nil || got != moved {
		t.Errorf("after a deployment there: got %q, %v; want %s", got, err, moved)
	}
}

func component(c kinds.Category, name, typ string, texts map[string]string) topologies.Component {
	kind, _ := kinds.Lookup(c, typ)
	return topologies.Component{Name: name, Kind: kind, Settings: topologies.SettingsOf(c, typ, texts)}
}

func TestAnAgentsStoreLiesWhereItsConfigurationKeepsState(t *testing.T) {
	home := t.TempDir() // the place depends on what the user may write
	file := component(kinds.Channel, "c2", "file", map[string]string{"checkpointDir": "~/cp"})
	memory := component(kinds.Channel, "c1", "memory", nil)
	tail := component(kinds.Source, "r1", "TAILDIR", map[string]string{"positionFile": "/var/pos/p.json"})
	for _, c := range []struct {
		name  string
		agent topologies.Agent
		want  string
	}{
		{"file channel", topologies.Agent{Name: "a1", Channels: []topologies.Component{memory, file}, Sources: []topologies.Component{tail}}, home + "/cp.sluice"},
		{"position file", topologies.Agent{Name: "a1", Channels: []topologies.Component{memory}, Sources: []topologies.Component{tail}}, "/var/pos/sluice-a1"},
		{"neither", topologies.Agent{Name: "a1", Channels: []topologies.Component{memory}}, home + "/.flume/sluice/a1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, why, err := storeplace.Of(&c.agent, home).Find()
			if err != nil || got != c.want || !strings.HasPrefix(why, "new, ") {
				t.Errorf("got %q (%s), %v; want %q, new", got, why, err, c.want)
			}
		})
	}
}

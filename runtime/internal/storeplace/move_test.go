package storeplace

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, dir string) *persistence.Store {
	t.Helper()
	s, err := persistence.Open(dir, persistence.Options{Log: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Error(err) }})
	must(t, err)
	return s
}

// placesOf has a file channel for each checkpointDir, in the working directory.
func placesOf(dirs ...string) *Places { return placesWithData("", dirs...) }

func placesWithData(dataDirs string, dirs ...string) *Places {
	a := &topologies.Agent{Name: "a1"}
	kind, _ := kinds.Lookup(kinds.Channel, "file")
	for _, dir := range dirs {
		settings := topologies.SettingsOf(kinds.Channel, "file", map[string]string{"checkpointDir": dir, "dataDirs": dataDirs})
		a.Channels = append(a.Channels, topologies.Component{Name: dir, Kind: kind, Settings: settings})
	}
	return Of(a, abs("home"))
}

func abs(path string) string {
	path, _ = filepath.Abs(path)
	return path
}

// start does what an agent does, and returns the store.
func start(t *testing.T, p *Places) string {
	t.Helper()
	dir, _, err := p.Find()
	must(t, err)
	dir, err = p.Move(dir)
	must(t, err, open(t, dir).Close(), p.Link(dir))
	return dir
}

// emptyAsFlume follows links, as commons-io's deleteQuietly does.
func emptyAsFlume(t *testing.T, dir string) {
	below, _ := filepath.Glob(dir + "/*/*")
	entries, _ := filepath.Glob(dir + "/*")
	for _, path := range append(below, entries...) {
		must(t, os.RemoveAll(path))
	}
}

func TestFlumeCannotDeleteTheStore(t *testing.T) {
	tier.Medium(t)
	old := func(t *testing.T, dir string) {
		must(t, open(t, dir).Close(), os.MkdirAll("c1", 0o700), os.Symlink(abs("c0/sluice"), "c1/sluice.a1"))
	}
	for name, before := range map[string]func(*testing.T){
		"new":              func(*testing.T) {},
		"in checkpointDir": func(t *testing.T) { old(t, "c0/sluice") },
		"behind a link": func(t *testing.T) {
			old(t, "disk")
			must(t, os.Mkdir("c0", 0o700), os.Symlink("../disk", "c0/sluice"))
		},
		"after a crash in a copy": func(t *testing.T) { old(t, "c0.sluice"+copiedSuffix) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			before(t)
			var id []byte
			if dir, _, err := placesOf("c0", "c1").Find(); err == nil {
				id, _ = os.ReadFile(dir + "/id")
			}
			store := start(t, placesOf("c0", "c1"))
			if got := storedir.Follow("c0/sluice"); store != abs("c0.sluice") || got != store {
				t.Errorf("the store is %s, and its old place leads to %s", store, got)
			}
			emptyAsFlume(t, "c0")
			emptyAsFlume(t, "c1")
			for _, p := range []*Places{placesOf("c0", "c1"), placesOf("c1")} {
				got, _, err := p.Find()
				now, _ := os.ReadFile(got + "/id")
				if err != nil || got != store || len(now) == 0 || name != "new" && string(now) != string(id) {
					t.Errorf("found %s (%v) with the id %q, want %s with %q", got, err, now, store, id)
				}
			}
		})
	}
}

func TestAnOpenStoreIsNotMoved(t *testing.T) {
	t.Chdir(t.TempDir())
	s := open(t, "c0/sluice")
	if now, err := placesOf("c0").Move(abs("c0/sluice")); now != abs("c0/sluice") || !errors.Is(err, persistence.ErrInUse) {
		t.Errorf("got %s, %v", now, err)
	}
	must(t, s.Close())
}

func TestAStoreCopiedToAnotherFileSystemOpens(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, open(t, "old").Close(), os.MkdirAll("new"+partialSuffix+"/badger", 0o700))
	socket, err := net.Listen("unix", "old/admin.sock") // a kill leaves it behind
	must(t, err)
	defer func() { _ = socket.Close() }()
	before := attributes(t, "old")
	now, err := moveByCopy("old", "new", slog.New(slog.DiscardHandler))
	if left, _ := filepath.Glob("*"); err != nil || now != "new" || len(left) != 1 || !storedir.Exists("new") {
		t.Fatalf("got %s, %v; the directory has %q", now, err, left)
	}
	if after := attributes(t, "new"); !slices.Equal(after, before) {
		t.Errorf("the copy has %q, want %q", after, before)
	}
	must(t, open(t, "new").Close())
}

// attributes has the mode and time of all but sockets. The choice of a store reads those times.
func attributes(t *testing.T, dir string) (all []string) {
	must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().Type() != fs.ModeSocket {
			all = append(all, fmt.Sprint(strings.TrimPrefix(path, dir), info.Mode(), info.ModTime()))
		}
		return err
	}))
	return all
}

func TestAVanishedStoreIsReported(t *testing.T) {
	t.Chdir(t.TempDir())
	p := placesOf("c0")
	store := start(t, p)
	must(t, os.RemoveAll(store))
	if _, _, err := p.Find(); err == nil || !strings.Contains(err.Error(), store+" is missing") {
		t.Errorf("with its pointer: got %v", err)
	}
	emptyAsFlume(t, "c0")
	if dir, _, err := p.Find(); err != nil || p.Vanished(dir) != store {
		t.Errorf("without its pointer: %q has vanished, %v", p.Vanished(dir), err)
	}
	if got := p.Vanished(start(t, p)); got != "" {
		t.Errorf("with a new store: %s has vanished", got)
	}
}

func TestAStoreAvoidsEveryCheckpointDirOrIsWarnedOf(t *testing.T) {
	t.Chdir(t.TempDir())
	if dir, _, _ := placesOf("c/inner", "c").Find(); dir != abs("c.sluice") {
		t.Errorf("nested directories: got %s", dir)
	}
	if p := placesOf("c"); len(p.Exposed("c/store", true)) != 1 || len(p.Exposed("c/sluice", false))+len(p.Exposed("c.sluice", true)) != 0 {
		t.Error("want a warning only for --data in checkpointDir")
	}
	if _, err := os.Stat("/dev/shm"); errors.Is(err, fs.ErrNotExist) || fitsVolume("/dev/shm.sluice") {
		t.Skip("needs a mount point")
	}
	must(t, os.Symlink("/dev/shm", "volume")) // it is only looked at
	if dir, _, _ := placesOf("volume").Find(); dir != abs("volume/sluice") || len(placesOf("volume").Exposed(dir, false)) != 1 {
		t.Errorf("a mount point: got %s, want it inside with a warning", dir)
	}
	must(t, os.Mkdir("data", 0o700))
	if dir, _, _ := placesWithData("data, other", "volume").Find(); dir != abs("data/sluice-a1") {
		t.Errorf("a mount point and dataDirs: got %s", dir)
	}
}

package connectors

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// flumeFixture has the channels that Flume 1.11 wrote in TestImportDeliversWhatRealFlumeWould.
const flumeFixture = "../../actors/internal/flumelog/testdata/channels.zip"

func unpackFlumeChannel(t *testing.T, name, dir string) string {
	t.Helper()
	archive, err := zip.OpenReader(flumeFixture)
	harness.Must(t, err)
	defer func() { _ = archive.Close() }()
	files, err := fs.Sub(archive, name)
	harness.Must(t, err)
	harness.Must(t, os.CopyFS(dir, files))
	return dir
}

// importCase is an agent a whose channel c has Flume's files in dir.
type importCase struct {
	t              *testing.T
	dir, own, data string // data is --data, unless it is empty
	flags          []string
}

func newImportCase(t *testing.T, dir string, more ...string) *importCase {
	t.Helper()
	c := &importCase{t: t, dir: dir, own: t.TempDir()}
	c.data = filepath.Join(c.own, "data")
	properties, err := os.ReadFile(filepath.Join(dir, "channel.properties"))
	harness.Must(t, err)
	conf := "a.channels=c\na.sinks=k\na.sinks.k.type=file_roll\na.sinks.k.channel=c\na.sinks.k.sink.serializer=header_and_text\n" +
		"a.sinks.k.sink.batchSize=10\na.sinks.k.sink.rollInterval=0\na.sinks.k.sink.directory=" + c.own + "/out\n"
	for _, line := range append(strings.Fields(string(properties)), more...) {
		conf += "a.channels.c." + strings.ReplaceAll(line, "DIR", dir) + "\n"
	}
	harness.Must(t, os.Mkdir(filepath.Join(c.own, "out"), 0o700))
	harness.Must(t, os.WriteFile(c.conf(), []byte(conf), 0o600))
	return c
}

func (c *importCase) conf() string { return filepath.Join(c.own, "flume.conf") }

func (c *importCase) args(command ...string) []string {
	args := slices.Concat(command, []string{"-n", "a", "-f", c.conf()}, c.flags)
	if c.data != "" {
		args = append(args, "--data", c.data)
	}
	return args
}

type imported struct {
	Events, Damaged int
	Earlier         int `json:"alreadyImported"`
	Notes           []string
}

func (c *importCase) mustRun(flags ...string) imported {
	c.t.Helper()
	out, errs, code := harness.Call(c.t, append(c.args("import", "flume-channel", "-o", "json"), flags...)...)
	var result struct{ Channels []imported }
	if err := json.Unmarshal([]byte(out), &result); code != 0 || err != nil {
		c.t.Fatalf("import: exit %d, %v\n%s%s", code, err, out, errs)
	}
	return result.Channels[0]
}

func (c *importCase) mustImport(events, earlier int, flags ...string) imported {
	c.t.Helper()
	r := c.mustRun(flags...)
	if r.Events != events || r.Earlier != earlier {
		c.t.Fatalf("import %v: got %+v, want %d events and %d from before", flags, r, events, earlier)
	}
	return r
}

func (c *importCase) mustFail(exit int, words ...string) {
	c.t.Helper()
	_, errs, code := harness.Call(c.t, c.args("import", "flume-channel")...)
	if code != exit || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(errs, w) }) {
		c.t.Fatalf("import: exit %d, want %d and %q:\n%s", code, exit, words, errs)
	}
}

func (c *importCase) start() *harness.Node {
	c.t.Helper()
	n := harness.Start(c.t, filepath.Join(c.t.TempDir(), "stderr"), harness.Command(nil, c.args("agent", "--http", "127.0.0.1:0", "--ready-json")...))
	n.MustBeReady()
	return n
}

var nothingHeld = regexp.MustCompile(`sluice_ledger_events\{account="held",[^}]*\} 0\n`)

// deliver runs the agent until its channel is empty, and returns all that it has ever written.
func (c *importCase) deliver() []string {
	c.t.Helper()
	n, out, size := c.start(), filepath.Join(c.own, "out"), int64(0)
	harness.UntilStill(c.t, "the channel is empty", func() (done, moved bool) {
		before := size
		size = harness.BytesIn(out)
		return nothingHeld.MatchString(n.Get("/metrics")), size > before
	})
	n.Stop()
	if n.Said("SL0550") > 0 {
		c.t.Errorf("the agent warns of imported files\n%s", n.Messages())
	}
	files, _ := filepath.Glob(filepath.Join(out, "*"))
	return harness.LinesOfFiles(c.t, files...)
}

func (c *importCase) flumeDelivered() []string {
	return harness.LinesOfFiles(c.t, filepath.Join(c.dir, "delivered.txt"))
}

// flumeState is the content and the time of each of Flume's files.
func (c *importCase) flumeState() map[string]string {
	state := map[string]string{}
	harness.Must(c.t, filepath.Walk(c.dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.IsDir() && strings.HasPrefix(info.Name(), "sluice-") {
			return filepath.SkipDir
		}
		if err == nil && !info.IsDir() && !strings.HasSuffix(info.Name(), "sluice") {
			var data []byte
			data, err = os.ReadFile(path)
			state[path] = fmt.Sprint(sha256.Sum256(data), info.ModTime())
		}
		return err
	}))
	return state
}

func (c *importCase) mustWarn(want bool, flags ...string) {
	c.t.Helper()
	out, errs, code := harness.Call(c.t, append([]string{"validate", c.conf()}, flags...)...)
	if code != 0 || strings.Contains(out+errs, "SL0550") != want {
		c.t.Fatalf("validate: exit %d, want a warning: %v\n%s%s", code, want, out, errs)
	}
}

func TestImportTakesABacklogOnceAndEndsTheWarning(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := newImportCase(t, unpackFlumeChannel(t, "killed", t.TempDir()), "capacity=10", "transactionCapacity=10", "compression=zstd")
	c.data = ""
	before, want := c.flumeState(), c.flumeDelivered()
	c.mustImport(len(want), 0, "--dry-run")
	if made, _ := filepath.Glob(filepath.Join(c.dir, "*", "sluice*")); len(made) > 0 {
		t.Error("a dry run has created the store")
	}
	c.mustWarn(true)
	if r := c.mustImport(len(want), 0); !strings.Contains(fmt.Sprint(r.Notes), "above the channel's capacity of 10") {
		t.Errorf("notes: %q", r.Notes)
	}
	c.mustWarn(false)
	harness.MustDeliver(t, c.deliver(), want)
	conf, err := os.ReadFile(c.conf())
	harness.Must(t, err)
	renamed := strings.NewReplacer("=c\n", "=renamed\n", "channels.c.", "channels.renamed.").Replace(string(conf))
	harness.Must(t, os.WriteFile(c.conf(), []byte(renamed), 0o600))
	c.mustImport(0, len(want))
	if !maps.Equal(c.flumeState(), before) {
		t.Error("Flume's files have changed")
	}
}

func TestImportAddsOnlyWhatFlumeReceivedSince(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newImportCase(t, unpackFlumeChannel(t, "interleaved", t.TempDir()))
	first := c.flumeDelivered()
	n := c.start()
	c.mustFail(1, "the store is in use", "stop sluice first")
	n.Stop()
	if n.Said("sluice import flume-channel -n a -f "+c.conf()+" --data "+c.data) != 1 {
		t.Errorf("the agent does not name the command\n%s", n.Messages())
	}
	c.mustImport(len(first), 0)
	c.mustWarn(false, "--data", c.data)

	harness.Must(t, os.RemoveAll(c.dir))
	unpackFlumeChannel(t, "again", c.dir) // Flume has delivered 3 events and received 5
	c.mustWarn(true, "--data", c.data)
	c.mustImport(5, len(first)-3)
	harness.MustDeliver(t, c.deliver(), slices.Concat(first, c.flumeDelivered()[len(first)-3:]))
}

func TestImportOfADamagedChannelStoresNothingUnlessLossIsAccepted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newImportCase(t, unpackFlumeChannel(t, "clean", t.TempDir()))
	log := filepath.Join(c.dir, "data", "log-1")
	rewriteFile(t, log, func(b []byte) { b[bytes.Index(b, []byte("event 0020"))] ^= 1 })
	before := c.flumeState()
	c.mustFail(74, log+" at offset ", "checksum", "--accept-loss")
	want := slices.DeleteFunc(c.flumeDelivered(), func(line string) bool { return strings.Contains(line, "event 0020") })
	if r := c.mustImport(len(want), 0, "--accept-loss"); r.Damaged != 1 {
		t.Errorf("got %+v, want 1 damaged place", r)
	}
	harness.MustDeliver(t, c.deliver(), want)
	if !maps.Equal(c.flumeState(), before) {
		t.Error("Flume's files have changed")
	}
}

func TestImportLeavesNoPlaintextInAnEncryptedStore(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, name := range []string{"clean", "encrypted"} {
		c := newImportCase(t, unpackFlumeChannel(t, name, t.TempDir()))
		if name == "clean" {
			key := filepath.Join(c.own, "key")
			harness.ExpectExit(t, 0, "", "encryption", "init", key)
			c.flags = []string{"--encryption-key-file", key}
		}
		c.mustImport(len(c.flumeDelivered()), 0)
		harness.Must(t, filepath.WalkDir(c.data, func(path string, _ fs.DirEntry, err error) error {
			if data, _ := os.ReadFile(path); bytes.Contains(data, []byte("event 00")) {
				t.Errorf("%s has plaintext", path)
			}
			return err
		}))
		harness.MustDeliver(t, c.deliver(), c.flumeDelivered())
	}
}

package flumelog

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture unpacks a channel that Flume 1.11 wrote from e2e/testdata/flume_import/scenarios.txt,
// and returns what Flume delivered from it. Most of the logs' fill is left out, for speed.
func fixture(t testing.TB, name string) (c Channel, delivered []string) {
	t.Helper()
	archive, err := zip.OpenReader("testdata/channels.zip")
	must(t, err)
	defer func() { _ = archive.Close() }()
	root := t.TempDir()
	must(t, fs.WalkDir(archive, name, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return errors.Join(err, os.MkdirAll(filepath.Join(root, path), 0o700))
		}
		f, err := archive.Open(path)
		must(t, err)
		var data bytes.Buffer
		_, err = data.ReadFrom(&io.LimitedReader{R: f, N: 32 << 10})
		return errors.Join(err, os.WriteFile(filepath.Join(root, path), data.Bytes(), 0o600))
	}))
	dir := filepath.Join(root, name)
	c = Channel{CheckpointDir: dir + "/checkpoint", BackupDir: dir + "/backup", Key: func(string) ([]byte, error) { return []byte("0123456789abcdef"), nil }}
	c.DataDirs, _ = filepath.Glob(dir + "/data*")
	text, err := os.ReadFile(dir + "/delivered.txt")
	must(t, err)
	return c, slices.Collect(strings.Lines(string(text)))
}

func format(e *Event) string {
	var headers []string
	for _, h := range e.Headers {
		headers = append(headers, fmt.Sprintf("%s=%s", h.Key, h.Value))
	}
	return fmt.Sprintf("{%s} %s\n", strings.Join(headers, ", "), e.Body)
}

var errEnough = errors.New("enough")

// read imports at most limit events after the positions in store, and updates these.
func read(t testing.TB, c Channel, o Options, store map[string][]byte, limit int) (events []string, b *Backlog, err error) {
	if b, err = Open(t.Context(), c, o); err != nil {
		return nil, nil, err
	}
	defer b.Close()
	if _, err := b.Resume(func(name string) ([]byte, error) { return store[name], nil }); err != nil {
		return nil, b, err
	}
	err = b.Each(t.Context(), func(e *Event) error {
		if len(events) == limit {
			return errEnough
		}
		events = append(events, format(e))
		b.Ack(e)
		maps.Copy(store, b.Positions())
		return nil
	})
	if err == errEnough {
		err = nil
	}
	return events, b, err
}

func readAll(t testing.TB, c Channel, o Options) ([]string, *Backlog, error) {
	return read(t, c, o, map[string][]byte{}, -1)
}

func change(t testing.TB, path string, edit func([]byte) []byte) {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, edit(data), 0o600))
}

func TestImportReadsWhatFlumeDelivered(t *testing.T) {
	for name, note := range map[string]string{
		"clean": "", "drained": "", "wrapped": "", "killed": "", "interleaved": "", "again": "", "rolled": "", "spilled": "", "encrypted": "",
		"incomplete": "all logs are replayed", "incomplete-dual": "backup checkpoint", "incomplete-snappy": "backup checkpoint", "torn": "incomplete record at offset",
	} {
		c, want := fixture(t, name)
		got, b, err := readAll(t, c, Options{})
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("%s: %v\ngot  %q\nwant %q", name, err, got, want)
		}
		if (note == "") != (len(b.Notes) == 0) || !strings.Contains(strings.Join(b.Notes, "\n"), note) {
			t.Errorf("%s: notes %q, want %q", name, b.Notes, note)
		}
		if c.Drained() != (len(want) == 0) {
			t.Errorf("%s with %d events: Drained is %v", name, len(want), c.Drained())
		}
	}
}

// Flume replays them in hash order.
func TestImportKeepsTheOrderOfTransactionsThatWereOpenAtTheCheckpoint(t *testing.T) {
	c, flume := fixture(t, "inflight")
	got, _, err := readAll(t, c, Options{})
	must(t, err)
	var want []string
	for _, n := range []int{3, 4, 5, 8, 9, 10, 11, 12, 0, 1, 2, 15, 16} {
		want = append(want, flume[slices.IndexFunc(flume, func(e string) bool { return strings.Contains(e, fmt.Sprintf("event %04d", n)) })])
	}
	if !slices.Equal(got, want) || len(flume) != len(want) {
		t.Errorf("got  %q\nwant %q\nFlume has %d", got, want, len(flume))
	}
}

func TestImportResumesAfterAnyEventAlsoIfFlumeRanAgain(t *testing.T) {
	c, want := fixture(t, "interleaved")
	again, later := fixture(t, "again")
	other, others := fixture(t, "clean") // as if the directories had been emptied
	for n := range len(want) + 1 {
		store := map[string][]byte{}
		first, _, err := read(t, c, Options{}, store, n)
		must(t, err)
		for _, next := range []struct {
			channel Channel
			want    []string
		}{{c, want[n:]}, {again, later[max(0, n-3):]}, {other, others}} {
			store := maps.Clone(store)
			got, _, err := read(t, next.channel, Options{}, store, -1)
			if err != nil || !slices.Equal(first, want[:n]) || !slices.Equal(got, next.want) {
				t.Fatalf("after %d events: %v\ngot  %q\nwant %q", n, err, got, next.want)
			}
			if got, _, err = read(t, next.channel, Options{}, store, -1); err != nil || len(got) > 0 {
				t.Fatalf("after all events: %v, %q", err, got)
			}
		}
	}
}

const commitBytes = 36

func TestImportIgnoresAWriteTornAtAnyByte(t *testing.T) {
	c, want := fixture(t, "incomplete") // ends with a commit of 3 takes
	path := c.DataDirs[0] + "/log-1"
	whole, err := os.ReadFile(path)
	must(t, err)
	end := bytes.LastIndexByte(whole, 0) + 1
	for size := end - commitBytes; size < end; size++ {
		for _, rest := range [][]byte{nil, whole[end:], make([]byte, 4096)} {
			if size >= end-4 && len(rest) > 0 && rest[0] == 0 {
				continue // the record ends with zeros, so it is whole
			}
			must(t, os.WriteFile(path, slices.Concat(whole[:size], rest), 0o600))
			got, _, err := readAll(t, c, Options{})
			if err != nil || len(got) != len(want)+3 || !slices.Equal(got[3:], want) {
				t.Fatalf("cut %d bytes before the end, then %d more: %v, %q", end-size, len(rest), err, got)
			}
		}
	}
}

func TestImportNamesDamageAndSkipsItOnRequest(t *testing.T) {
	recordOf := func(log []byte, body string) int {
		return bytes.LastIndex(log[:bytes.Index(log, []byte(body))], []byte{opRecord, 0, 0, 0})
	}
	set := func(at int, value byte) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			change(t, dir+"/log-1", func(b []byte) []byte { b[recordOf(b, "event 0015")+at] = value; return b })
		}
	}
	for name, c := range map[string]struct {
		damage func(t *testing.T, dir string)
		says   string
		lost   int
	}{
		"operation": {set(0, fill), "log-1 at offset", 1},
		"length":    {set(2, 0x55), "invalid record header", 1},
		"body": {func(t *testing.T, dir string) {
			change(t, dir+"/log-1", func(b []byte) []byte { return bytes.Replace(b, []byte("event 0015"), []byte("event 0016"), 1) })
		}, "checksum", 1},
		"metadata":    {func(t *testing.T, dir string) { must(t, os.WriteFile(dir+"/log-1.meta", []byte("junk"), 0o600)) }, "log-1.meta at offset 0", 0},
		"missing log": {func(t *testing.T, dir string) { must(t, os.Remove(dir+"/log-1")) }, "the file is not in", 18},
		"truncated":   {func(t *testing.T, dir string) { must(t, os.Truncate(dir+"/log-1", 10)) }, "truncated", 18},
	} {
		t.Run(name, func(t *testing.T) {
			channel, want := fixture(t, "killed")
			c.damage(t, channel.DataDirs[0])
			var damage *DamageError
			if _, _, err := readAll(t, channel, Options{}); !errors.As(err, &damage) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("got %v, want damage with %q", err, c.says)
			}
			got, b, err := readAll(t, channel, Options{AcceptLoss: true})
			must(t, err)
			if len(got) != len(want)-c.lost || b.Damaged == 0 || slices.ContainsFunc(got, func(e string) bool { return !slices.Contains(want, e) }) {
				t.Errorf("%d damaged places, and %d of %d events: %q", b.Damaged, len(got), len(want), got)
			}
		})
	}
}

func TestImportLeavesOutWhatTheIntegrityToolRemoved(t *testing.T) {
	c, want := fixture(t, "interleaved")
	for _, dir := range c.DataDirs {
		logs, _ := filepath.Glob(dir + "/log-?")
		change(t, logs[0], func(b []byte) []byte {
			if at := bytes.Index(b, []byte("event 0000")); at >= 0 {
				b[0], b[at] = opNoop, 'x'
			}
			return b
		})
	}
	got, _, err := readAll(t, c, Options{})
	if want = slices.DeleteFunc(want, func(e string) bool { return strings.Contains(e, "event 0000") }); err != nil || !slices.Equal(got, want) {
		t.Errorf("%v\ngot  %q\nwant %q", err, got, want)
	}
}

func TestImportNeedsTheRightKey(t *testing.T) {
	c, _ := fixture(t, "encrypted")
	c.Key = func(string) ([]byte, error) { return make([]byte, 16), nil }
	if _, _, err := readAll(t, c, Options{}); err == nil || !strings.Contains(err.Error(), "is not the key") {
		t.Errorf("with a wrong key: %v", err)
	}
	c.Key = nil
	if _, _, err := readAll(t, c, Options{AcceptLoss: true}); err == nil || !strings.Contains(err.Error(), "encryption.*") {
		t.Errorf("without a key: %v", err)
	}
}

func TestImportSeesAProcessThatHoldsTheLockFileOpen(t *testing.T) {
	c, _ := fixture(t, "killed")
	unsure, err := c.CheckStopped()
	must(t, err)
	if unsure != "" {
		t.Skipf("skipped: no file leases here (%s)", runtime.GOOS)
	}
	f, err := os.OpenFile(filepath.Join(c.CheckpointDir, lockFile), os.O_RDWR, 0)
	must(t, err)
	defer func() { _ = f.Close() }()
	if _, err := c.CheckStopped(); !errors.Is(err, ErrRunning) {
		t.Errorf("got %v, want ErrRunning", err)
	}
}

// Whatever is written into any file, the reader ends, and returns no body that was not put.
func FuzzImport(f *testing.F) {
	var channels []Channel
	var files [][]string
	for _, name := range []string{"inflight", "wrapped", "encrypted", "incomplete-snappy"} {
		c, _ := fixture(f, name)
		paths, _ := filepath.Glob(filepath.Dir(c.CheckpointDir) + "/*/*[^kte]")
		paths = append(paths, c.CheckpointDir+"/checkpoint")
		channels, files = append(channels, c), append(files, paths)
		for i := range paths {
			f.Add(uint8(len(channels)-1), uint8(i), uint16(7*i), []byte{0xff, 0x7f}, i%3 == 0)
		}
	}
	f.Fuzz(func(t *testing.T, channel, file uint8, at uint16, patch []byte, truncate bool) {
		i := int(channel) % len(channels)
		path := files[i][int(file)%len(files[i])]
		original, err := os.ReadFile(path)
		must(t, err)
		defer func() { must(t, os.WriteFile(path, original, 0o600)) }()
		data, offset := bytes.Clone(original), int(at)%(len(original)+1)
		if n := copy(data[offset:], patch); truncate {
			data = data[:offset+n]
		}
		must(t, os.WriteFile(path, data, 0o600))
		// Flume's checksum is an optional field, which a patch removes by changing its tag.
		const checksumTag = 2<<3 | 1
		unchecked := len(patch) >= 8 || bytes.IndexByte(original[offset:min(offset+len(patch), len(original))], checksumTag) >= 0
		channels[i].Drained()
		for _, o := range []Options{{}, {AcceptLoss: true}} {
			events, _, _ := readAll(t, channels[i], o)
			for _, e := range events {
				if !strings.Contains(e, "} event 00") && !unchecked {
					t.Errorf("read %q", e)
				}
			}
		}
	})
}

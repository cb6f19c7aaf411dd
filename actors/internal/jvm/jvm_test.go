package jvm

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies/javaclass"
)

func TestHostIsBuiltFromItsSource(t *testing.T) {
	jar, err := zip.NewReader(bytes.NewReader(hostJar), int64(len(hostJar)))
	if err != nil {
		t.Fatal(err)
	}
	built, err := fs.ReadFile(jar, "SOURCES")
	if err != nil {
		t.Fatal(err)
	}
	var sums []string
	host := os.DirFS("host")
	err = fs.WalkDir(host, "src", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(host, path)
		sums = append(sums, fmt.Sprintf("%x  %s\n", sha256.Sum256(text), path))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(slices.Sorted(strings.Lines(string(built))), slices.Sorted(slices.Values(sums))) {
		t.Error("host.jar is stale: run go generate ./actors/internal/jvm")
	}
}

// describe lists the events of a batch as "body name=value…".
func describe(batch *record.Slab) (events []string) {
	for i := range batch.Len() {
		event, headers := string(batch.Body(i)), maps.Collect(batch.Headers(i))
		for _, name := range slices.Sorted(maps.Keys(headers)) {
			event += fmt.Sprintf(" %s=%s", name, headers[name])
		}
		events = append(events, event)
	}
	return events
}

func sampleBatch() *record.Slab {
	batch := record.NewSlab(0)
	for _, body := range []string{"one", "", "three", "\xff"} {
		batch.Append([]byte(body))
	}
	batch.SetCommon("host", []byte("h1"))
	batch.DropHeader(0, "host")
	batch.SetHeader(1, "a", nil)
	batch.SetHeader(2, "a", []byte("1"))
	batch.SetHeader(3, "b", []byte("1"))
	return batch
}

func encoded(batch *record.Slab) []byte {
	e := newEncoder()
	e.Events(batch.View())
	return e.buf[headerSize:]
}

func TestEventsSurviveEncoding(t *testing.T) {
	want := describe(sampleBatch())
	d := &Decoder{in: binread.New(encoded(sampleBatch()))}
	if got := describe(d.Events()); !slices.Equal(got, want) || d.in.Failed() || d.in.Len() > 0 {
		t.Errorf("got %q, failed: %v, and %d bytes are left; want %q", got, d.in.Failed(), d.in.Len(), want)
	}
}

func FuzzAMalformedReplyLeavesTheBatchAlone(f *testing.F) {
	whole := encoded(sampleBatch())
	for n := 0; n <= len(whole); n += 3 {
		f.Add(whole[:n])
	}
	f.Add([]byte("\x00\x00\x00\x01\xff\xff\xff\xf0\x00\x00\x00\x00"))                                 // a body that the call lacks
	f.Add([]byte("\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\xff\xff\xff\xff\xff\xff\xff\xff")) // nothing to repeat
	f.Fuzz(func(t *testing.T, reply []byte) {
		batch, d := sampleBatch(), &Decoder{in: binread.New(reply)}
		d.ReplaceEvents(batch)
		if got := describe(batch); d.in.Failed() && !slices.Equal(got, describe(sampleBatch())) {
			t.Errorf("the batch became %q", got)
		}
	})
}

func TestSecretsAndJMXStayOffTheCommandLine(t *testing.T) {
	args, properties := arguments(javaclass.Runtime{Classpath: []string{"/lib/*"}, LibraryPath: []string{"/a", "/b"}, Options: []string{
		"-Xmx64m", "-Duser.timezone=UTC", "-Djavax.net.ssl.keyStorePassword=s3cret", "-Ddb=mysql://u:s3cret@db/x", "-Dcom.sun.management.jmxremote.port=5445",
	}}, "/host.jar")
	if got, want := strings.Join(args, " "), "-Djava.library.path=/a:/b -Xmx64m -Duser.timezone=UTC -cp /host.jar:/lib/* sluice.host.Main"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if len(properties) != 3 || properties["javax.net.ssl.keyStorePassword"] != "s3cret" {
		t.Errorf("the host gets %v", properties)
	}
}

func TestOutputIsMaskedAndLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		o := newOutput(slog.New(slog.NewTextHandler(&log, nil)), []string{"hunter2"})
		o.copyLines("stdout", strings.NewReader("ERROR \x1b[2J hunter2\n"+strings.Repeat("x", 3*lineMax)+"\n"+strings.Repeat("again\n", outputLines)))
		time.Sleep(outputWindow)
		synctest.Wait()
		o.copyLines("stdout", strings.NewReader("later"))
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		if len(lines) != outputLines+2 {
			t.Fatalf("%d lines were logged", len(lines))
		}
		for i, want := range map[int]string{0: `level=ERROR msg="Java plugin output" from=stdout text="ERROR \x1b[2J ***"`, 1: "=" + strings.Repeat("x", lineMax), outputLines: "lines=2", outputLines + 1: "later"} {
			if !strings.HasSuffix(lines[i], want) {
				t.Errorf("line %d is %.200s", i, lines[i])
			}
		}
	})
}

func TestAJavaThatDoesNotRunGetsTheNextStep(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	for script, want := range map[string]string{
		"": "install Java 8 or later",
		"echo 'java.lang.UnsupportedClassVersionError: sluice/host/Main : Unsupported major.minor version 52.0' >&2; exit 1": "too old: set JAVA_HOME to Java 8 or later",
		"echo 'Unrecognized option: -Xbad' >&2; exit 1":                                                                      "(exit status 1): Unrecognized option: -Xbad",
		"echo this is not a frame >&4; read x":                                                                               "malformed frame",
	} {
		runtime := javaclass.Runtime{Java: "/bin/sh", Options: []string{"-c", script}}
		if script == "" {
			runtime.Java = filepath.Join(t.TempDir(), "java")
		}
		_, err := Start(context.Background(), Config{Runtime: runtime, Log: slog.New(slog.DiscardHandler)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", script, err, want)
		}
	}
}

func TestTheHostIsKeptOnlyInAPrivateDirectory(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	path, err := installHost()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = installHost()
	if have, _ := os.ReadFile(path); err != nil || !bytes.Equal(have, hostJar) {
		t.Errorf("a damaged copy stays: %v", err)
	}
	if err := os.Chmod(filepath.Dir(path), 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := installHost(); err == nil {
		t.Error("a directory that everyone can write to is accepted")
	}
}

package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// What flume-ng avro-client sends, sluice's sends too: a file, a directory, standard
// input, with headers, to the first agent that is there.
func TestAvroClientSendsEachLineOnce(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir := harness.WorkDir(t)
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		harness.WriteFile(t, path, text)
		return path
	}
	host, number, _ := strings.Cut(harness.FreeAddr(t), ":")
	nobody := harness.FreeAddr(t)
	out := filepath.Dir(write("out/.keep", ""))
	conf := write("a.conf", fmt.Sprintf(`a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = avro
a.sources.r.bind = %s
a.sources.r.port = %s
a.sources.r.channels = c
a.channels.c.type = memory
a.sinks.k.type = file_roll
a.sinks.k.sink.rollInterval = 0
a.sinks.k.sink.serializer = header_and_text
a.sinks.k.sink.directory = %s
a.sinks.k.channel = c
`, host, number, out))
	headers, hosts := write("headers", "shop = berlin\n"), write("hosts", fmt.Sprintf("hosts = h1 h2\nhosts.h1 = %s\nhosts.h2 = %s:%s\n", nobody, host, number))
	gzipped := string(compression.Gzip.Append(nil, []byte("four\n")))
	file, spool := write("lines", "one\ntwo\r\nthree"), filepath.Dir(write("spool/a", gzipped))

	unfinished := write("spool/b", "")
	if runtime.GOOS == "linux" { // only Linux tells of writers
		writer, err := os.OpenFile(unfinished, os.O_WRONLY, 0)
		harness.Must(t, err)
		defer func() { _ = writer.Close() }()
		_, err = writer.WriteString("half a li")
		harness.Must(t, err)
	}

	stdout, stderr, code := harness.Call(t, "avro-client", "-H", host, "-p", number, "-F", file)
	if code != 1 || !strings.Contains(stderr, "lines: line 1 and later lines") {
		t.Errorf("nobody listens: exit code %d, %s%s", code, stdout, stderr)
	}
	n := harness.Start(t, filepath.Join(dir, "stderr"), harness.Command(nil, "agent", "-n", "a", "-f", conf, "--data", filepath.Join(dir, "data"), "--http", "127.0.0.1:0", "--ready-json"))
	n.MustBeReady()
	for _, c := range []struct {
		args []string
		in   string
		want string
	}{
		{[]string{"-H", host, "-p", number, "-F", file, "-R", headers}, "", "lines: 3 events stored"},
		{[]string{"-P", hosts, "--dirname", spool}, "", "spool/a: 1 event stored"},
		{[]string{"-P", hosts}, "five\n", "standard input: 1 event stored"},
	} {
		if _, stderr, code := harness.CallWith(t, c.in, append([]string{"avro-client"}, c.args...)...); code != 0 || !strings.Contains(stderr, c.want) {
			t.Errorf("%v: exit code %d, %s", c.args, code, stderr)
		}
	}
	if _, err := os.Stat(filepath.Join(spool, "a.COMPLETED")); err != nil {
		t.Error(err)
	}
	n.Stop()
	var all strings.Builder
	files, _ := filepath.Glob(filepath.Join(out, "*"))
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	want := "{shop=berlin} one\n{shop=berlin} two\n{shop=berlin} three\n{} four\n{} five\n"
	if all.String() != want {
		t.Errorf("stored %q, want %q", all.String(), want)
	}
}

package secure

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// bundleFiles reads a bundle, with its profiles decompressed.
func bundleFiles(t *testing.T, path string) map[string]string {
	t.Helper()
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Fatalf("want a file with mode 0600: %v, %v", info, err)
	}
	archive, err := zip.OpenReader(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = archive.Close() }()
	files := map[string]string{}
	for _, f := range archive.File {
		content, err := fs.ReadFile(archive, f.Name) // also refuses a name that leaves the directory
		if err == nil && strings.HasSuffix(f.Name, ".pprof") {
			var profile io.Reader
			if profile, err = gzip.NewReader(bytes.NewReader(content)); err == nil {
				content, err = io.ReadAll(profile)
			}
		}
		if err != nil {
			t.Fatalf("%s: %v", f.Name, err)
		}
		files[f.Name] = string(content)
	}
	return files
}

// bundleEvents sends a secret as an event to a logger sink, and as the stderr of a command.
const bundleEvents = `b.sources = exec
b.channels = c
b.sinks = log
b.channels.c.type = memory
b.sources.exec.type = exec
b.sources.exec.command = sh print.sh
b.sources.exec.logStdErr = true
b.sources.exec.channels = c
b.sinks.log.type = logger
b.sinks.log.channel = c
`

func TestDebugBundleHasEveryPartAndNoSecretOrEvent(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	h := newCanaryHunt(t)
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "refused "+r.URL.String()+" with Authorization: "+r.Header.Get("Authorization"), http.StatusInternalServerError)
	}))
	defer echo.Close()
	addr := echo.Listener.Addr().String()
	h.write("failing.conf", strings.NewReplacer("CLOSED", addr, "ECHO", addr).Replace(runningProperties))
	h.write("events.conf", bundleEvents)
	h.write("print.sh", "echo CNRYbody; echo CNRYstderr >&2\n")
	// With --lenient, all of these lines are in a running topology's file.
	h.write("faulty.conf", strings.ReplaceAll(bundleEvents, "b.", "c.")+strings.ReplaceAll(faultyProperties(), "\n", "\r\n"))
	h.write("block.yaml", "version: 1\nagents:\n  d:\n    channels: {c: {type: memory}}\n    sources: {s: {type: seq, totalEvents: 1, channels: [c]}}\n    sinks:\n      k:\n"+
		"        type: elasticsearch\n        channel: c\n        hostNames: http://"+addr+"\n        username: u\n        password: >\n          CNRYblock\n")
	h.write("server.properties", "node.id=1\nssl.keystore.password=CNRYserverKeystore\n")
	h.write("settings.yaml", "broker-configs: ssl.key.password=CNRYsettings sasl.enabled.mechanisms=PLAIN log.retention.hours=77 "+
		`listener.name.sasl_plaintext.plain.sasl.jaas.config='org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="CNRYbroker";'`+"\n")
	h.env = append(h.env, "AWS_ENDPOINT_URL="+echo.URL, "AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true", "SLUICE_SERVER="+filepath.Join(h.dir, "d"))
	c := harness.Command(nil, strings.Fields("serve events.conf block.yaml --data d --http 127.0.0.1:0 --kafka SASL_PLAINTEXT://127.0.0.1:0 --settings settings.yaml "+
		"--server-properties server.properties --http-readers alice --ready-json --allow-exec --log-level debug "+canaryDefines)...)
	c.Dir, c.Env = h.dir, h.env
	n := harness.Start(t, filepath.Join(h.dir, "log"), c)
	n.MustBeReady()
	h.run(strings.Fields("deploy failing.conf --no-wait " + canaryDefines)...)
	h.run(strings.Fields("deploy faulty.conf -n c --lenient --no-wait " + canaryDefines)...)
	harness.Until(t, "the node has logged the event and the failures", func() bool {
		return n.Said("CNRYbody") > 0 && n.Said("CNRYstderr") > 0 && strings.Contains(n.Get("/readyz?verbose"), `sink/url","state":"BACKOFF`)
	})

	if out := h.run("debug", "bundle", "all.zip", "--cpu-profile", "1s"); strings.Contains(out, "missing") {
		t.Errorf("a part is missing: %s", out)
	}
	files := bundleFiles(t, filepath.Join(h.dir, "all.zip"))
	for name, content := range files {
		h.search(name, name+"\n"+content)
	}
	for name, want := range map[string]string{
		"manifest.json": `"missing": []`, "settings.json": `"log.retention.hours": "77"`, "status.json": `"ledger"`, "cluster.json": `"n1"`, "actors.json": "agent/a/sink/url",
		"metrics.txt": "sluice_ready", "sluice.log": `msg="command stderr"`, "goroutines.txt": "goroutine 1 ", "profiles/heap.pprof": "inuse_space", "profiles/cpu.pprof": "nanoseconds",
		"topologies/1-block/1-block.yaml": "password: ***", "topologies/2-events/1-events.conf": bundleEvents, "topologies/3-failing/1-failing.conf": "a.sinks.es.apiKey = ***",
		"topologies/3-failing/definition.json": `"api.token": "***"`, "topologies/4-faulty/1-faulty.conf": "mistake0 = 1",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %q: %.500s", name, want, files[name])
		}
	}
	if out := h.run("debug", "bundle", "all.zip"); !strings.Contains(out, "all.zip exists") {
		t.Errorf("a second bundle of that name: %s", out)
	}

	// A reader is refused some parts, and gets the others.
	login := h.write("client.properties", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=x.PlainLoginModule required username=alice password=CNRYbroker;\n")
	out := h.run("debug", "bundle", "reader.zip", "--server", "http://"+n.HTTP, "--command-config", login)
	files = bundleFiles(t, filepath.Join(h.dir, "reader.zip"))
	if !strings.Contains(out, "missing sluice.log: ") || !strings.Contains(files["manifest.json"], `"part": "topologies/"`) || files["status.json"] == "" || files["disks.json"] == "" || len(files) != 7 {
		t.Errorf("the reader's bundle has %d files: %s", len(files), out)
	}

	n.Kill()
	_, stderr, code := harness.Call(t, "debug", "bundle", filepath.Join(h.dir, "none.zip"), "--server", filepath.Join(h.dir, "d"))
	if _, err := os.Stat(filepath.Join(h.dir, "none.zip")); code != 69 || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a node, want exit code 69 and no file: %d, %v: %s", code, err, stderr)
	}
}

package e2e

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	keyFileVariable = "SLUICE_ENCRYPTION_KEY_FILE"
	exitBadKey      = 78
)

// encryptSuite gives every node and command of this run a key file if SLUICE_ENCRYPT is 1.
func encryptSuite(dir string) error {
	if os.Getenv("SLUICE_ENCRYPT") != "1" {
		return nil
	}
	path := filepath.Join(dir, "keys")
	if out, err := exec.Command(binary, "encryption", "init", path).CombinedOutput(); err != nil {
		return fmt.Errorf("create a key file: %w\n%s", err, out)
	}
	fmt.Println("encryption at rest is on")
	return os.Setenv(keyFileVariable, path)
}

// expectExit runs a command, and returns all that it printed.
func expectExit(t *testing.T, want int, text string, args ...string) string {
	t.Helper()
	stdout, stderr, code := call(t, args...)
	if code != want || !strings.Contains(stdout+stderr, text) {
		t.Fatalf("sluice %s: exit code %d, want %d and %q:\n%s%s", strings.Join(args, " "), code, want, text, stdout, stderr)
	}
	return stdout + stderr
}

func newKeyFile(t *testing.T, path string) (id string) {
	t.Helper()
	_, rest, _ := strings.Cut(expectExit(t, 0, "created", "encryption", "init", path), "the active key is ")
	return strings.Fields(rest)[0]
}

func putFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// planted are the canaries by name; see canary.
var planted = map[string]string{
	"small batch": "canary-small-0xq", "large batch": "canary-large-1yr", "event": "canary-event-2zs", "topology": "canary-topol-3wt",
}

// canary is a multiple of three bytes long, so that it can be found in base64 too.
func canary(name string) string { return planted[name] + "::" }

// plantedIn says which canaries are in which kinds of files at or below path.
func plantedIn(t *testing.T, path string) []string {
	t.Helper()
	found := map[string]bool{}
	err := filepath.WalkDir(path, func(file string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(file)
		for name := range planted {
			for _, form := range []string{canary(name), base64.StdEncoding.EncodeToString([]byte(canary(name)))} {
				if bytes.Contains(content, []byte(form)) {
					found[name+" in "+filepath.Ext(file)] = true
				}
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.Sorted(maps.Keys(found))
}

// rejectedEvents sends every line to a server that answers 400, so each becomes a dead letter.
const rejectedEvents = `a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = TAILDIR
a1.sources.r1.positionFile = %[1]s/positions.json
a1.sources.r1.filegroups = f1
a1.sources.r1.filegroups.f1 = %[1]s/app.log
a1.sources.r1.channels = c1
a1.channels.c1.type = file
a1.sinks.k1.type = http
a1.sinks.k1.endpoint = %[2]s
a1.sinks.k1.defaultRollback = false
a1.sinks.k1.defaultBackoff = false
a1.sinks.k1.channel = c1
`

func rejectingServer(t *testing.T) (url string) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) }))
	t.Cleanup(s.Close)
	return s.URL
}

// plantedNode returns a running standalone node that holds every canary.
func plantedNode(t *testing.T, dir string, args ...string) *member {
	c := &cluster{t: t, dir: dir, nodes: []*member{nil}}
	m := c.add()
	m.listen, m.args = "", args
	m.start()
	putFile(t, dir+"/app.log", canary("event")+"\n")
	putFile(t, dir+"/shop.conf", fmt.Sprintf(rejectedEvents, dir, rejectingServer(t)+"/"+canary("topology")))
	m.do("deploy", dir+"/shop.conf")
	c.create("orders", 1, 1)
	client := c.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	produceTo(t, client, "orders", 1, strings.Repeat(canary("large batch"), 5000))
	produceTo(t, client, "orders", 1, canary("small batch"))
	until(t, "the event is a dead letter", func() bool { return bytesIn(filepath.Join(m.data, "dead-letters", "a1")) > 0 })
	return m
}

func (m *member) expectPlanted(keyFile string) {
	t := m.c.t
	t.Helper()
	if got, want := m.c.readCommitted("orders", 1, canary("small batch"))[0], strings.Repeat(canary("large batch"), 5000)+" "+canary("small batch"); got != want {
		t.Errorf("the topic holds %d bytes, want %d", len(got), len(want))
	}
	expectExit(t, 0, base64.StdEncoding.EncodeToString([]byte(canary("event"))), "encryption", "dead-letters", m.data, "--encryption-key-file", keyFile)
	if got := m.is().get("/metrics"); !strings.Contains(got, `sluice_store_encrypted{node="n1"} 1`) {
		t.Error("the metrics do not say that the store is encrypted")
	}
}

func TestPlantedPayloadsAreFoundUntilTheStoreIsConverted(t *testing.T) {
	long(t)
	t.Parallel()
	dir := workDir(t)
	m := plantedNode(t, dir)
	m.backUp()
	m.kill()
	got := append(plantedIn(t, m.data), plantedIn(t, m.backupFile())...)
	want := []string{"small batch in .mem", "large batch in .seg", "event in .mem", "event in .jsonl", "topology in .mem"}
	for name := range planted {
		want = append(want, name+" in .backup")
	}
	for _, w := range want {
		if !slices.Contains(got, w) {
			t.Errorf("without encryption the search finds %q, and no %s", got, w)
		}
	}

	keys := dir + "/keys"
	newKeyFile(t, keys)
	m.args = []string{"--encryption-key-file", keys}
	expectExit(t, exitBadKey, "created without it", m.command()...)
	m.loseDisk()
	expectExit(t, exitBadKey, "pass --encrypt", "restore", m.backupFile(), m.data, "--encryption-key-file", keys)
	m.do("restore", m.backupFile(), m.data, "--encrypt", "--encryption-key-file", keys)
	if got := plantedIn(t, m.data); len(got) > 0 {
		t.Errorf("the converted store shows %q", got)
	}
	if err := os.Rename(keys, m.data+"/node.keys"); err != nil {
		t.Fatal(err)
	}
	expectExit(t, exitBadKey, "no such file", m.command()...)
	m.args[1] = m.data + "/node.keys"
	m.start()
	m.expectPlanted(m.args[1])
	if m.is().said("the encryption key file is in the data directory") != 1 {
		t.Errorf("no warning of the key file's place:\n%s", m.is().messages())
	}
}

func TestAnEncryptedNodeShowsNoPlantedPayloadAndRotatesItsKey(t *testing.T) {
	long(t)
	t.Parallel()
	dir := workDir(t)
	keys := dir + "/keys"
	first := newKeyFile(t, keys)
	m := plantedNode(t, dir, "--encryption-key-file", keys)
	m.backUp()

	expectExit(t, exitBadKey, "is the active key", "encryption", "retire", keys, first, m.data)
	m.do("encryption", "rotate", keys)
	until(t, "the node has rotated its key", func() bool { return m.is().said("encryption key rotated") > 0 })
	m.kill()
	if got := append(plantedIn(t, m.data), plantedIn(t, m.backupFile())...); len(got) > 0 {
		t.Errorf("with encryption the search finds %q", got)
	}
	expectExit(t, exitBadKey, m.backupFile()+" still needs key "+first, "encryption", "retire", keys, first, m.data, m.backupFile())
	expectExit(t, exitBadKey, "no key file is given", "restore", m.backupFile(), dir+"/restored")
	m.do("restore", m.backupFile(), dir+"/restored", "--encryption-key-file", keys)
	m.do("encryption", "retire", keys, first, m.data, dir+"/restored")
	expectExit(t, exitBadKey, "missing", "encryption", "status", keys, m.backupFile())

	expectExit(t, exitBadKey, "no key file is given", "repair", m.data, "--accept-loss")
	expectExit(t, 0, "intact", "check", m.data, "--encryption-key-file", keys)
	m.start()
	m.expectPlanted(keys)
	m.stop()
	if got := append(plantedIn(t, m.data), plantedIn(t, dir+"/restored")...); len(got) > 0 {
		t.Errorf("after a restart and a restore the search finds %q", got)
	}
}

func TestNothingIsLostWhenAnEncryptedAgentIsKilled(t *testing.T) {
	long(t)
	t.Parallel()
	l := newLife(t, choices(t, 900), lifeSettings{channel: "file", sinks: 1})
	keys := l.dir + "/keys"
	newKeyFile(t, keys)
	l.env = append(l.env, keyFileVariable+"="+keys)
	l.feed.begin()
	for range times(2, 2, 40) {
		l.runAndKill()
		expectExit(t, 0, "is now", "encryption", "rotate", keys)
	}
	l.feed.end(t)
	l.mustBeWhole(l.finish(l.start()))
	expectExit(t, exitBadKey, "encrypted with key", "check", l.data())
}

func TestTheReleasedBinaryRefusesAnEncryptedStore(t *testing.T) {
	onlyAtFullCounts(t)
	released, dir := asReleased(t), workDir(t)
	keys := dir + "/keys"
	newKeyFile(t, keys)
	m := plantedNode(t, dir, "--encryption-key-file", keys)
	m.kill()
	for _, args := range [][]string{{"serve", "--data", m.data, "--kafka", m.kafka, "--http", m.http}, {"repair", m.data, "--accept-loss"}} {
		if out, err := command(released, args...).CombinedOutput(); err == nil || !strings.Contains(string(out), "format 2") {
			t.Errorf("the released %s ends with %v, and does not name the format:\n%s", args[0], err, out)
		}
	}
	m.start()
	m.expectPlanted(keys)
}

func TestNodesOfAClusterMayHaveDifferentKeysOrNone(t *testing.T) {
	onlyAtFullCounts(t)
	c := prepareCluster(t, clusterSettings{})
	for _, m := range c.nodes[1:3] {
		newKeyFile(t, m.data+".keys")
		m.args = append(m.args, "--encryption-key-file", m.data+".keys")
	}
	c.startAll()
	c.create("orders", 1, 3)
	c.nodes[2].kill() // it catches up from a node with another key, or none
	large := strings.Repeat(canary("large batch"), 5000)
	produceTo(t, c.newClient(kgo.ProducerBatchCompression(kgo.NoCompression())), "orders", 1, large)
	c.nodes[2].start()
	c.nodes[1].kill()
	produceTo(t, c.newClient(), "orders", 1, "last") // needs both others
	if got := c.readCommitted("orders", 1, "last")[0]; got != large+" last" {
		t.Errorf("the topic holds %d bytes", len(got))
	}
	for _, m := range c.nodes[1:] {
		m.kill()
		if got := plantedIn(t, m.data); (len(got) > 0) != (m.number == 3) {
			t.Errorf("%s shows %q", m.name(), got)
		}
	}
}

const flumeEncryption = `a1.channels.c1.encryption.activeKey = %[2]s
a1.channels.c1.encryption.cipherProvider = AESCTRNOPADDING
a1.channels.c1.encryption.keyProvider = JCEKSFILE
a1.channels.c1.encryption.keyProvider.keyStoreFile = %[1]s/my.keystore
a1.channels.c1.encryption.keyProvider.keyStorePasswordFile = %[1]s/store.password
a1.channels.c1.encryption.keyProvider.keys = key-0 Key-1
a1.channels.c1.encryption.keyProvider.keys.Key-1.passwordFile = %[1]s/key-1.password
`

func TestFlumesEncryptionPropertiesEncryptAndRotateWithAKeytoolStore(t *testing.T) {
	onlyAtFullCounts(t)
	if _, err := exec.LookPath("keytool"); err != nil {
		t.Skip("skipped: no keytool")
	}
	dir := workDir(t)
	for _, args := range []string{
		"-genseckey -alias key-0 -keypass storeSecret -keyalg AES -keysize 128",
		"-genkeypair -alias tls -keypass storeSecret -keyalg EC -dname CN=test",
		"-genseckey -alias Key-1 -keypass keySecret -keyalg AES -keysize 256",
	} {
		keytool := exec.Command("keytool", strings.Fields(args+" -keystore my.keystore -storetype jceks -storepass storeSecret -J-XX:TieredStopAtLevel=1")...)
		keytool.Dir = dir
		if out, err := keytool.CombinedOutput(); err != nil {
			t.Fatalf("keytool %s: %v\n%s", args, err, out)
		}
	}
	putFile(t, dir+"/store.password", "storeSecret\n")
	putFile(t, dir+"/app.log", canary("event")+"\n")
	conf, data, plain := dir+"/flume.conf", dir+"/data", fmt.Sprintf(rejectedEvents, dir, rejectingServer(t))
	activate := func(alias string) { putFile(t, conf, plain+fmt.Sprintf(flumeEncryption, dir, alias)) }
	args := []string{"agent", "-n", "a1", "-f", conf, "--data", data, "--http", "127.0.0.1:0", "--ready-json"}
	run := func() *node {
		n := start(t, dir+"/stderr", command(nil, args...))
		n.mustBeReady()
		return n
	}

	activate("key-2")
	expectExit(t, exitBadKey, "no secret key with this alias", args...)
	activate("Key-1")
	putFile(t, dir+"/key-1.password", "wrongSecret")
	if out := expectExit(t, exitBadKey, "wrong password", "validate", conf); strings.Contains(out, "Secret") {
		t.Errorf("the error shows a password:\n%s", out)
	}
	putFile(t, dir+"/key-1.password", "keySecret")

	activate("key-0")
	n := run()
	until(t, "the event is a dead letter", func() bool { return bytesIn(filepath.Join(data, "dead-letters", "a1")) > 0 })
	activate("Key-1")
	until(t, "the reload has rotated the key", func() bool { return strings.Contains(n.get("/api/v1/status"), `"key-1"`) })
	n.kill()
	if got := plantedIn(t, data); len(got) > 0 {
		t.Errorf("the data directory shows %q", got)
	}
	activate("key-0")
	n = run()
	if got := n.get("/api/v1/status"); !strings.Contains(got, `"key-0"`) {
		t.Errorf("the restart has not rotated the key: %s", got)
	}
	n.stop()
	expectExit(t, 0, "the active key is key-0", "encryption", "init", dir+"/keys", "--from-flume", conf)
	expectExit(t, 0, "intact", "check", data, "--encryption-key-file", dir+"/keys")

	// Neither does an encrypted store run without the properties, nor a plain one with them.
	putFile(t, conf, plain)
	expectExit(t, exitBadKey, "encrypted with key key-0", args...)
	args[6] = dir + "/plain"
	n = run()
	activate("key-0")
	n.untilReason("store is not encrypted")
	n.stop()
	expectExit(t, exitBadKey, "created without it", args...)
}

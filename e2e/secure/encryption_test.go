package secure

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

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
func plantedNode(t *testing.T, dir string, args ...string) *harness.Member {
	c := &harness.Cluster{T: t, Dir: dir, Nodes: []*harness.Member{nil}}
	m := c.Add()
	m.Listen, m.Args = "", args
	m.Start()
	harness.WriteFile(t, dir+"/app.log", harness.Canary("event")+"\n")
	harness.WriteFile(t, dir+"/shop.conf", fmt.Sprintf(rejectedEvents, dir, rejectingServer(t)+"/"+harness.Canary("topology")))
	m.Do("deploy", dir+"/shop.conf")
	c.Create("orders", 1, 1)
	client := c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	harness.ProduceTo(t, client, "orders", 1, strings.Repeat(harness.Canary("large batch"), 5000))
	harness.ProduceTo(t, client, "orders", 1, harness.Canary("small batch"))
	harness.Until(t, "the event is a dead letter", func() bool { return harness.BytesIn(filepath.Join(m.Data, "dead-letters", "a1")) > 0 })
	return m
}

func expectPlanted(m *harness.Member, keyFile string) {
	t := m.C.T
	t.Helper()
	if got, want := m.C.ReadCommitted("orders", 1, harness.Canary("small batch"))[0], strings.Repeat(harness.Canary("large batch"), 5000)+" "+harness.Canary("small batch"); got != want {
		t.Errorf("the topic holds %d bytes, want %d", len(got), len(want))
	}
	harness.ExpectExit(t, 0, base64.StdEncoding.EncodeToString([]byte(harness.Canary("event"))), "encryption", "dead-letters", m.Data, "--encryption-key-file", keyFile)
	if got := m.Is().Get("/metrics"); !strings.Contains(got, `sluice_store_encrypted{node="n1"} 1`) {
		t.Error("the metrics do not say that the store is encrypted")
	}
}

func TestPlantedPayloadsAreFoundUntilTheStoreIsConverted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := harness.WorkDir(t)
	m := plantedNode(t, dir)
	m.BackUp()
	m.Kill()
	got := append(harness.PlantedIn(t, m.Data), harness.PlantedIn(t, m.BackupFile())...)
	want := []string{"small batch in .mem", "large batch in .seg", "event in .mem", "event in .jsonl", "topology in .mem"}
	for name := range harness.Planted {
		want = append(want, name+" in .backup")
	}
	for _, w := range want {
		if !slices.Contains(got, w) {
			t.Errorf("without encryption the search finds %q, and no %s", got, w)
		}
	}

	keys := dir + "/keys"
	harness.NewKeyFile(t, keys)
	m.Args = []string{"--encryption-key-file", keys}
	harness.ExpectExit(t, harness.ExitBadKey, "created without it", m.Command()...)
	m.LoseDisk()
	harness.ExpectExit(t, harness.ExitBadKey, "pass --encrypt", "restore", m.BackupFile(), m.Data, "--encryption-key-file", keys)
	m.Do("restore", m.BackupFile(), m.Data, "--encrypt", "--encryption-key-file", keys)
	if got := harness.PlantedIn(t, m.Data); len(got) > 0 {
		t.Errorf("the converted store shows %q", got)
	}
	if err := os.Rename(keys, m.Data+"/node.keys"); err != nil {
		t.Fatal(err)
	}
	harness.ExpectExit(t, harness.ExitBadKey, "no such file", m.Command()...)
	m.Args[1] = m.Data + "/node.keys"
	m.Start()
	expectPlanted(m, m.Args[1])
	if m.Is().Said("the encryption key file is in the data directory") != 1 {
		t.Errorf("no warning of the key file's place:\n%s", m.Is().Messages())
	}
}

func TestAnEncryptedNodeShowsNoPlantedPayloadAndRotatesItsKey(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := harness.WorkDir(t)
	keys := dir + "/keys"
	first := harness.NewKeyFile(t, keys)
	m := plantedNode(t, dir, "--encryption-key-file", keys)
	m.BackUp()

	harness.ExpectExit(t, harness.ExitBadKey, "is the active key", "encryption", "retire", keys, first, m.Data)
	m.Do("encryption", "rotate", keys)
	harness.Until(t, "the node has rotated its key", func() bool { return m.Is().Said("encryption key rotated") > 0 })
	m.Kill()
	if got := append(harness.PlantedIn(t, m.Data), harness.PlantedIn(t, m.BackupFile())...); len(got) > 0 {
		t.Errorf("with encryption the search finds %q", got)
	}
	harness.ExpectExit(t, harness.ExitBadKey, m.BackupFile()+" still needs key "+first, "encryption", "retire", keys, first, m.Data, m.BackupFile())
	harness.ExpectExit(t, harness.ExitBadKey, "no key file is given", "restore", m.BackupFile(), dir+"/restored")
	m.Do("restore", m.BackupFile(), dir+"/restored", "--encryption-key-file", keys)
	m.Do("encryption", "retire", keys, first, m.Data, dir+"/restored")
	harness.ExpectExit(t, harness.ExitBadKey, "missing", "encryption", "status", keys, m.BackupFile())

	harness.ExpectExit(t, harness.ExitBadKey, "no key file is given", "repair", m.Data, "--accept-loss")
	harness.ExpectExit(t, 0, "intact", "check", m.Data, "--encryption-key-file", keys)
	m.Start()
	expectPlanted(m, keys)
	m.Stop()
	if got := append(harness.PlantedIn(t, m.Data), harness.PlantedIn(t, dir+"/restored")...); len(got) > 0 {
		t.Errorf("after a restart and a restore the search finds %q", got)
	}
}

func TestNothingIsLostWhenAnEncryptedAgentIsKilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	l := harness.NewLogAgent(t, harness.Choices(t, 900), harness.LogAgentSettings{Channel: "file", Sinks: 1})
	keys := l.Dir + "/keys"
	harness.NewKeyFile(t, keys)
	l.Env = append(l.Env, harness.KeyFileVariable+"="+keys)
	l.Feed.Begin()
	for range harness.Times(2, 2, 40) {
		l.RunAndKill()
		harness.ExpectExit(t, 0, "is now", "encryption", "rotate", keys)
	}
	l.Feed.End(t)
	l.MustBeWhole(l.Finish(l.Start()))
	harness.ExpectExit(t, harness.ExitBadKey, "encrypted with key", "check", l.Data())
}

func TestTheReleasedBinaryRefusesAnEncryptedStore(t *testing.T) {
	tier.Full(t)
	released, dir := harness.LastRelease(t).Wrap(t), harness.WorkDir(t)
	keys := dir + "/keys"
	harness.NewKeyFile(t, keys)
	m := plantedNode(t, dir, "--encryption-key-file", keys)
	m.Kill()
	for _, args := range [][]string{{"serve", "--data", m.Data, "--kafka", m.Kafka, "--http", m.HTTP}, {"repair", m.Data, "--accept-loss"}} {
		if out, err := harness.Command(released, append(args, "--encryption-key-file", keys)...).CombinedOutput(); err == nil || !strings.Contains(string(out), "format 9") {
			t.Errorf("the released %s ends with %v, and does not name the format:\n%s", args[0], err, out)
		}
	}
	m.Start()
	expectPlanted(m, keys)
}

func TestNodesOfAClusterMayHaveDifferentKeysOrNone(t *testing.T) {
	tier.Full(t)
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	for _, m := range c.Nodes[1:3] {
		harness.NewKeyFile(t, m.Data+".keys")
		m.Args = append(m.Args, "--encryption-key-file", m.Data+".keys")
	}
	c.StartAll()
	c.Create("orders", 1, 3)
	c.Nodes[2].Kill() // it catches up from a node with another key, or none
	large := strings.Repeat(harness.Canary("large batch"), 5000)
	harness.ProduceTo(t, c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression())), "orders", 1, large)
	c.Nodes[2].Start()
	c.Nodes[1].Kill()
	harness.ProduceTo(t, c.NewClient(), "orders", 1, "last") // needs both others
	if got := c.ReadCommitted("orders", 1, "last")[0]; got != large+" last" {
		t.Errorf("the topic holds %d bytes", len(got))
	}
	for _, m := range c.Nodes[1:] {
		m.Kill()
		if got := harness.PlantedIn(t, m.Data); (len(got) > 0) != (m.Number == 3) {
			t.Errorf("%s shows %q", m.Name(), got)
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
	tier.Full(t)
	if _, err := exec.LookPath("keytool"); err != nil {
		t.Skip("skipped: no keytool")
	}
	dir := harness.WorkDir(t)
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
	harness.WriteFile(t, dir+"/store.password", "storeSecret\n")
	harness.WriteFile(t, dir+"/app.log", harness.Canary("event")+"\n")
	conf, data, plain := dir+"/flume.conf", dir+"/data", fmt.Sprintf(rejectedEvents, dir, rejectingServer(t))
	activate := func(alias string) { harness.WriteFile(t, conf, plain+fmt.Sprintf(flumeEncryption, dir, alias)) }
	args := []string{"agent", "-n", "a1", "-f", conf, "--data", data, "--http", "127.0.0.1:0", "--ready-json"}
	run := func() *harness.Node {
		n := harness.Start(t, dir+"/stderr", harness.Command(nil, args...))
		n.MustBeReady()
		return n
	}

	activate("key-2")
	harness.ExpectExit(t, harness.ExitBadKey, "no secret key with this alias", args...)
	activate("Key-1")
	harness.WriteFile(t, dir+"/key-1.password", "wrongSecret")
	if out := harness.ExpectExit(t, harness.ExitBadKey, "wrong password", "validate", conf); strings.Contains(out, "Secret") {
		t.Errorf("the error shows a password:\n%s", out)
	}
	harness.WriteFile(t, dir+"/key-1.password", "keySecret")

	activate("key-0")
	n := run()
	harness.Until(t, "the event is a dead letter", func() bool { return harness.BytesIn(filepath.Join(data, "dead-letters", "a1")) > 0 })
	activate("Key-1")
	harness.Until(t, "the reload has rotated the key", func() bool { return strings.Contains(n.Get("/api/v1/status"), `"key-1"`) })
	n.Kill()
	if got := harness.PlantedIn(t, data); len(got) > 0 {
		t.Errorf("the data directory shows %q", got)
	}
	activate("key-0")
	n = run()
	if got := n.Get("/api/v1/status"); !strings.Contains(got, `"key-0"`) {
		t.Errorf("the restart has not rotated the key: %s", got)
	}
	n.Stop()
	harness.ExpectExit(t, 0, "the active key is key-0", "encryption", "init", dir+"/keys", "--from-flume", conf)
	harness.ExpectExit(t, 0, "intact", "check", data, "--encryption-key-file", dir+"/keys")

	// Neither does an encrypted store run without the properties, nor a plain one with them.
	harness.WriteFile(t, conf, plain)
	harness.ExpectExit(t, harness.ExitBadKey, "encrypted with key key-0", args...)
	args[6] = dir + "/plain"
	n = run()
	activate("key-0")
	n.UntilReason("store is not encrypted")
	n.Stop()
	harness.ExpectExit(t, harness.ExitBadKey, "created without it", args...)
}

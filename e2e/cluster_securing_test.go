package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/e2e/check"
)

// asInitialAdmin returns the options of a client that uses what sluice security init wrote to dir.
func asInitialAdmin(t *testing.T, dir string) []kgo.Opt {
	t.Helper()
	read := func(name string) []byte {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(read("ca.crt"))
	password := regexp.MustCompile(`password="(.*)"`).FindSubmatch(read("client.properties"))[1]
	return []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(scram.Auth{User: "admin", Pass: string(password)}.AsSha512Mechanism())}
}

// The steps of docs/secure-a-running-cluster.md, each under producers.
func TestTwoRollingRestartsSecureAnOpenClusterAndLoseNothing(t *testing.T) {
	onlyAtFullCounts(t)
	const longestSilence = 10 * time.Second
	open := newCluster(t, clusterSettings{args: []string{"--cluster-lines", "any"}})
	rnd := choices(t, 1800)
	dir := filepath.Join(open.dir, "secure")
	if _, errs, code := call(t, "security", "init", dir, "n1", "n2", "n3"); code != 0 {
		t.Fatal(errs)
	}
	// secured is the same nodes as clients of their new ports see them.
	secured := &cluster{t: t, dir: open.dir, nodes: []*member{nil}}
	var oldRoutes, newRoutes []string
	for _, m := range open.nodes[1:] {
		oldRoutes, newRoutes = append(oldRoutes, m.listen), append(newRoutes, secured.add().listen)
	}
	options := append(patient(), asInitialAdmin(t, dir)...)
	secured.call.Do(func() {
		var err error
		if secured.one, err = kgo.NewClient(append(options, kgo.SeedBrokers(secured.seeds()...))...); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(secured.one.Close)
	})
	roll := func(tr *trial, more func(old, next *member) []string) {
		for _, i := range rnd.Perm(3) {
			m, next := open.nodes[1+i], secured.nodes[1+i]
			m.stop()
			tr.heals()
			m.args = slices.Concat([]string{
				"--settings", filepath.Join(dir, m.name(), "sluice.yaml"), "--cluster", next.listen, "--routes", strings.Join(newRoutes, ","),
			}, more(m, next))
			m.start()
			tr.c.awaitInSync(tr.topic, 6, 3)
			tr.flows(300)
		}
	}

	before := open.begin(rnd, "before", 6, 3)
	roll(before, func(old, next *member) []string {
		return []string{
			"--kafka", "PLAINTEXT://" + old.kafka + ",SASL_SSL://" + next.kafka, "--super-users", "admin;ANONYMOUS",
			"--cluster-previous", old.listen, "--cluster-previous-routes", strings.Join(oldRoutes, ","),
		}
	})
	before.gap("first rolling restart", longestSilence)
	before.judge()
	ends, err := open.admin().ListEndOffsets(t.Context(), "before")
	if err != nil {
		t.Fatal(err)
	}

	secured.create("after", 6, 3)
	w := check.Workload{Seeds: secured.seeds(), Topic: "after", Partitions: 6, Writers: 3, Timeout: stillMax, Seed: rnd.Uint64(), Options: options}
	load, err := check.StartLoad(t.Context(), w, trialEvery)
	if err != nil {
		t.Fatal(err)
	}
	after := &trial{c: secured, topic: w.Topic, partitions: 6, replicas: 3, work: w, load: load, began: time.Now()}
	after.flows(500)
	load.Mark()
	roll(after, func(_, next *member) []string { return []string{"--kafka", "SASL_SSL://" + next.kafka} })
	after.gap("second rolling restart", longestSilence)
	after.judge()

	w.Topic = "before"
	reads, err := check.Read(t.Context(), w)
	if err != nil {
		t.Fatal(err)
	}
	for p, read := range reads {
		if want := ends["before"][int32(p)].Offset; read.Start != 0 || read.End != want {
			t.Errorf("partition %d of the first topic has the offsets %d to %d, want 0 to %d", p, read.Start, read.End, want)
		}
	}
	for _, addr := range slices.Concat(open.seeds(), oldRoutes) {
		if c, err := net.DialTimeout("tcp", addr, time.Second); err == nil {
			_ = c.Close()
			t.Errorf("the open port %s is still served", addr)
		}
	}
	open.stopAll()
}

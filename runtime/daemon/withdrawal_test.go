package daemon_test

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
)

const ordersAgent = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = org.apache.flume.source.kafka.KafkaSource
a.sources.r.kafka.bootstrap.servers = this-node:9092
a.sources.r.kafka.topics = orders
a.sources.r.kafka.consumer.auto.offset.reset = earliest
a.sources.r.batchSize = 1
a.sources.r.channels = c
a.channels.c.type = memory
a.sinks.k.type = null
a.sinks.k.channel = c
`

// begin sends a GET that waits, and returns when the node has checked its login. It must be the
// first of the user: the audit log only counts repeated ones.
func (n groupsNode) begin(user, route string) (finish func() (status int, answer string)) {
	n.t.Helper()
	logins := func() int {
		return strings.Count(string(n.call("root", "audit?type=login&limit=200&q="+user, "", 200, ``)), `"User:`+user+`"`)
	}
	before, done := logins(), make(chan *http.Response, 1)
	go func() {
		fresh := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		res, err := fresh.Get("http://" + user + ":first@" + n.http + "/api/v1/" + route)
		if err != nil {
			res = &http.Response{Body: io.NopCloser(strings.NewReader(err.Error()))}
		}
		done <- res
	}()
	until(n.t, "the request has logged in", func() bool { return logins() > before })
	return func() (int, string) {
		res := <-done
		defer func() { _ = res.Body.Close() }()
		answer, _ := io.ReadAll(res.Body)
		return res.StatusCode, string(answer)
	}
}

func TestAWaitingTailOrTapGetsNothingOnceItsAccessIsWithdrawn(t *testing.T) {
	tier.Slow(t)
	n := groupsStart(t, nil)
	n.call("root", "topic/create", `{"topic":"orders","partitions":1}`, 200, ``)
	n.grant("agent-a", "ALL TOPIC *", "ALL GROUP *")
	n.grant("bob", "READ TOPIC orders")
	revoke := n.grant("ops", "READ TOPIC orders")
	n.call("root", "deploy", deployable("a.conf", ordersAgent), 200, ``)
	var opened struct{ ID string }
	if err := json.Unmarshal(n.call("root", "tap/open", `{"component":"k"}`, 200, ``), &opened); err != nil {
		t.Fatal(err)
	}
	var page struct{ Newer string }
	if err := json.Unmarshal(n.call("root", "records?topic=orders&direction=tail", "", 200, ``), &page); err != nil {
		t.Fatal(err)
	}
	tail := n.begin("bob", "records?topic=orders&direction=tail&wait=20&cursor="+page.Newer)
	tap := n.begin("ops", "tap/events?wait=20s&id="+opened.ID)
	n.call("root", "user/delete", `{"name":"bob"}`, 200, ``)
	revoke()
	n.call("root", "record/produce", `{"topic":"orders","value":{"text":"top secret"}}`, 200, ``)
	if status, answer := tail(); status != http.StatusUnauthorized || strings.Contains(answer, "top secret") {
		t.Errorf("the tail of a deleted user: %d %s", status, answer)
	}
	if status, answer := tap(); status != http.StatusForbidden {
		t.Errorf("the tap without its ACL: %d %s", status, answer)
	}
}

func TestTheFirstUserEndsTheTrustInLoopback(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the node cannot tell its owner over TCP")
	}
	o := options(t)
	o.Config.HTTP, o.Config.Kafka.Listen = "127.0.0.1:0", "127.0.0.1:0"
	d := start(t, o)
	n := groupsNode{t: t, http: d.Status().Addresses["http"]}
	n.call("", "user/create", `{"name":"ann","password":"a secret"}`, 200, ``)
	n.call("", "debug/settings", "", 403, `--server DATA_DIRECTORY`)
	if _, err := api(t, d).Raw(t.Context(), "/api/v1/debug/settings"); err != nil {
		t.Errorf("on the socket: %v", err)
	}
}

func TestAReloadClosesTheConnectionsOfCertificatesThatItRefuses(t *testing.T) {
	tier.Medium(t)
	ca, former, o := certstest.NewCA(t), certstest.NewCA(t), options(t)
	kept, revoked, old := ca.Issue("kept"), ca.Issue("revoked"), former.Issue("old")
	cas, lists := writeFile(t, "cas", string(slices.Concat(ca.CertPEM, former.CertPEM))), writeFile(t, "crl", string(slices.Concat(ca.CRL(), former.CRL())))
	o.Config.HTTP, o.Config.Registry, o.Config.Kafka.Listen = "127.0.0.1:0", "127.0.0.1:0", "SSL://127.0.0.1:0"
	o.Config.HTTPAccess, o.Config.Kafka.Configs = config.HTTPAccess{TLS: true}, ca.Configs()
	o.Config.Kafka.Configs["ssl.client.auth"], o.Config.Kafka.Configs["ssl.truststore.location"], o.Config.Kafka.Configs[trust.CRLSetting] = "required", cas, lists
	d := start(t, o)
	ports := []string{"kafka", "http", "registry"}
	asks := map[string]func() error{}
	for _, cert := range []certstest.Cert{kept, revoked, old} {
		for _, port := range ports {
			conn, err := tls.Dial("tcp", d.Status().Addresses[port], ca.Client(cert))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			asks[cert.TLS.Leaf.Subject.CommonName+" "+port] = func() error { return askAgain(conn, port == "kafka") }
		}
	}
	wantOpen := func(names ...string) {
		t.Helper()
		for name, ask := range asks {
			if err := ask(); (err == nil) != slices.Contains(names, strings.Fields(name)[0]) {
				t.Errorf("%s: got %v, want only %v served", name, err, names)
			}
		}
	}
	replace := func(path string, text []byte) {
		if err := errors.Join(os.WriteFile(path, text, 0o600), d.Node().Security.Certs.ReloadFile(path)); err != nil {
			t.Fatal(err)
		}
	}
	wantOpen("kept", "revoked", "old")
	replace(lists, slices.Concat(ca.CRL(revoked), former.CRL()))
	wantOpen("kept", "old")
	replace(cas, ca.CertPEM)
	wantOpen("kept")
}

// askAgain sends a request on an open connection, and reads the answer.
func askAgain(conn *tls.Conn, kafka bool) error {
	request := []byte("HEAD /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
	if kafka {
		request = kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)
	}
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	if _, err := conn.Write(request); err != nil {
		return err
	}
	_, err := conn.Read(make([]byte, 64<<10))
	return err
}

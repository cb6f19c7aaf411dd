//go:build long

package edge

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/servicetest"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/kinds"
	"github.com/sluicehq/sluice/topologies/load"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func says(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %v, want %q", got, want)
	}
}

// serve starts a node with the topic t, and returns how a host connects to it and says hello.
func serve(t *testing.T) func(name string, hello fleet.Hello) (*conn, error) {
	return serveBehind(t, func(address string) string { return address })
}

// startNode starts a node with the topic t.
func startNode(t *testing.T) (_ *fleet.Service, address, joinToken string) {
	b, log := brokertest.Start(t), slog.New(slog.DiscardHandler)
	_, err := b.Catalog.Controller().CreateTopics(t.Context(), []controller.NewTopic{{Name: "t", Partitions: 1, Factor: 1}}, false)
	must(t, errors.Join(err, b.Progress.AwaitTopics(t.Context(), "t")))
	peers := peerhttp.New(peerhttp.Options{Members: func() []peerhttp.Member { return []peerhttp.Member{{Name: "n1", Self: true, Up: true}} }})
	s := fleet.New(fleet.Node{
		Name: "n1", Version: "2", Log: log, Broker: func() (*broker.Broker, error) { return b, nil }, Current: func() bool { return true },
		Peers: peers, Tree: servicetest.Tree(), CheckBatch: kafka.New(kafka.Options{Broker: b, Log: log}).CheckBatch,
		Topic: func(context.Context, inprocess.Identity, string) (producer.Topic, error) {
			return producer.Topic{Partitions: 1}, nil
		},
	}, nil)
	peers.Serve(s, log)
	t.Cleanup(func() { s.Close(); must(t, peers.Close()) })
	address, err = s.Start("127.0.0.1:0")
	must(t, err)
	created, err := s.CreateToken(t.Context(), admin.JoinTokenRequest{}, "")
	must(t, err)
	return s, address, created.Token
}

// serveBehind is serve for hosts that dial what link makes of the node's address.
func serveBehind(t *testing.T, link func(address string) string) func(name string, hello fleet.Hello) (*conn, error) {
	_, address, joinToken := startNode(t)
	address = link(address)
	token, err := fleet.ParseToken(joinToken)
	must(t, err)
	return func(name string, hello fleet.Hello) (*conn, error) {
		socket, err := awaitServerInfo(t.Context(), address, dialTCP)
		must(t, err)
		c, err := dial(t.Context(), socket, address, credentials{name, crand.Text(), joinToken, token.Pin}, 0, func() {}, nil)
		must(t, err)
		t.Cleanup(c.close)
		return c, c.call(t.Context(), fleet.OpHello, hello, nil, &c.welcome)
	}
}

var current = fleet.Hello{Protocol: fleet.Protocol, Release: release.Current, Version: "1", Parts: true}

func TestAHostCannotActAsAnother(t *testing.T) {
	join := serve(t)
	victim, err := join("victim", current)
	must(t, err)
	for i, try := range []func(*nats.Conn) error{
		func(n *nats.Conn) error { return n.Publish(victim.subject, nil) },
		func(n *nats.Conn) error { _, err := n.SubscribeSync(">"); return err },
	} {
		c, err := join(fmt.Sprint("h", i), current)
		must(t, errors.Join(err, try(c.nats)))
		<-c.closed
		says(t, c.nats.LastError(), "Permissions Violation")
	}

	c, err := join("other", current)
	must(t, err)
	var packer record.Packer
	packer.Add(nil, []byte("x"), nil, time.Now().UnixMilli())
	batch, err := packer.Batch(record.None, partitionlog.FeederID(victim.welcome.FirstProducer), 0, 7)
	must(t, err)
	write := func(c *conn, batch []byte) error {
		return c.call(t.Context(), fleet.OpAppend, fleet.Partition{Topic: "t"}, batch, new(any))
	}
	says(t, write(c, batch), "does not belong to this host")
	if write(victim, batch[:len(batch)-1]) == nil {
		t.Error("a broken batch is accepted")
	}
	must(t, write(victim, batch))

	impostor, err := join("victim", current)
	says(t, err, "another host has joined")
	says(t, write(impostor, batch), errClosed.Error())
}

func TestANodeAnswersOddHostsClearly(t *testing.T) {
	join := serve(t)
	for want, hello := range map[string]fleet.Hello{
		"upgrade the host": {}, "upgrade the cluster": {Protocol: fleet.Protocol + 1}, "want KEY=VALUE": {Protocol: fleet.Protocol, Parts: true, Labels: map[string]string{"a": "../b"}},
	} {
		_, err := join("h", hello)
		says(t, err, want)
	}
	c, err := join("h", current)
	must(t, err)
	var orders fleet.Orders
	report := func(r fleet.Report) error { return c.call(t.Context(), fleet.OpReport, r, nil, &orders) }
	large := fleet.Report{Time: time.Now().Add(-time.Hour), Agents: make([]fleet.Agent, 1000)}
	says(t, report(large), "the limit is 65536")
	must(t, report(fit(large)))
	says(t, orders.Warnings, "behind the cluster's")
	says(t, orders.Warnings, "the host runs sluice 1 and node n1 runs 2")
	for i := 0; i < 1000 && err == nil; i++ {
		err = report(fleet.Report{})
	}
	says(t, err, "too many reports")
}

func TestHostsAndNodesAreAtMostOneReleaseApart(t *testing.T) {
	join := serve(t)
	for name, c := range map[string]struct {
		release release.Number
		parts   bool
		want    string
	}{
		"previous":       {0, true, "<nil>"},
		"current":        {release.Current, true, "<nil>"},
		"next":           {release.Current + 1, true, "<nil>"},
		"two-ahead":      {release.Current + 2, true, "upgrade this one first"},
		"two-behind":     {release.Previous - 1, true, "upgrade it"},
		"before-numbers": {0, false, "upgrade it"},
	} {
		_, err := join(name, fleet.Hello{Protocol: fleet.Protocol, Release: c.release, Parts: c.parts})
		for _, err := range []error{err, fleet.HelloResponse{Release: c.release, Parts: c.parts}.Check()} {
			if says(t, err, c.want); err != nil && !fleet.IsRefusal(err) {
				t.Errorf("%s: %v is no refusal", name, err)
			}
		}
	}
	_, err := join("renamed-and-previous", fleet.Hello{Protocol: 101, Parts: true})
	must(t, err)
}

func TestATopologyNamesOnlyAllowedPaths(t *testing.T) {
	dir := t.TempDir()
	must(t, errors.Join(os.Mkdir(dir+"/r", 0o700), os.Symlink(dir, dir+"/r/link")))
	p := &Policy{Config: Config{AllowRead: []string{dir + "/r"}, AllowWrite: []string{dir + "/w"}}, Dir: dir + "/w/data"}
	says(t, p.CheckRoots(), "overlaps the data directory")
	jaas := func(options string) string {
		return "sinks: {k: {type: kafka, kafka.producer.sasl.jaas.config: 'M required " + options + ";'}}"
	}
	for component, want := range map[string]string{
		`sources: {s: {type: taildir, filegroups: {g: "@/r/*/.*log"}}}`:                         "<nil>",
		`sources: {s: {type: taildir, filegroups: {g: "@/r*/x"}}}`:                              "--allow-read",
		`sources: {s: {type: taildir, filegroups: {g: "@/r/link/x"}}}`:                          "--allow-read",
		`sources: {s: {type: taildir, filegroups: {g: "@/r/*/../../x"}}}`:                       "must be absolute",
		`sources: {s: {type: taildir, filegroups: a.b, filegroups.a.b: "@/x"}}`:                 "--allow-read",
		`sources: {s: {type: taildir, positionFile: "@/r/p"}}`:                                  "--allow-write",
		`sources: {s: {type: spooldir, spoolDir: "@/r"}}`:                                       "--allow-write",
		`sources: {s: {type: spooldir, spoolDir: "@/w", trackerDir: ../t}}`:                     "not allowed",
		`sources: {s: {type: sql, connection.url: "jdbc:postgresql://h/d?sslkey=@/k"}}`:         "--allow-read",
		`sources: {s: {type: seq, interceptors: {i: {type: redact, hash.keyFile: "@/k"}}}}`:     "--allow-read",
		`sources: {s: {type: seq, interceptors: {i: {type: static, value: "${file:@/k}"}}}}`:    "--allow-read",
		`sinks: {k: {type: hdfs, hdfs.path: "file://@/w/%Y%m%d"}}`:                              "<nil>",
		`channels: {c: {type: file, dataDirs: "@/r/a, @/r/b"}}`:                                 "<nil>",
		`channels: {c: {type: file, dataDirs: "@/r/a,@/x"}}`:                                    "--allow-read",
		`sources: {s: {type: sql, connection.url: "jdbc:mariadb://h/d?a=b&serverSslCert=@/k"}}`: "--allow-read",
		`sources: {s: {type: sql, connection.url: "jdbc:mariadb://h/d?keyStore=file:@/r/k"}}`:   "<nil>",
		`sources: {s: {type: sql, hibernate.connection.trustStore: "@/k"}}`:                     "--allow-read",
		jaas(`ssl.truststore.location="@/k"`):                                                   "--allow-read",
		jaas(`useKeyTab=true keyTab="@/r/k"`):                                                   "<nil>",
		`sinks: {k: {type: hdfs, hdfs.path: "s3a://bucket/x"}}`:                                 "<nil>",
		`sinks: {k: {type: hdfs, hdfs.path: "file:@/x"}}`:                                       "--allow-write",
		`sinks: {k: {type: file_roll, sink.directory: out}}`:                                    "must be absolute",
		`sinks: {k: {type: kafka, kafka.producer.ssl.keystore.location: "@/k"}}`:                "--allow-read",
		jaas(`keyTab="@/k"`): "--allow-read",
		`sinks: {k: {type: kafka, kafka.producer.sasl.oauthbearer.token.endpoint.url: "file:@/k"}}`: "--allow-read",
	} {
		text := "version: 1\nagents:\n  a:\n    " + strings.ReplaceAll(component, "@", dir)
		_, faults, err := p.Read([]flume.File{{Name: "a.yaml", Data: []byte(text)}}, load.Options{})
		says(t, fmt.Sprint(component, err, faults), want)
	}
}

// A new property that looks like a path fails here, until the policy or one of the lists knows it.
func TestThePolicyKnowsEveryPropertyThatNamesAPath(t *testing.T) {
	looksLikePath := regexp.MustCompile(`(?i)file|path|dir|folder|url|\buri|keytab|store|location|socket|cert`)
	noPaths := strings.Fields(`filegroups fileHeaderKey basenameHeaderKey encryption.keyProvider hostNames endpoint headers.* time.field driver.url
		schema hdfs.timeZone hdfs.kerberosPrincipal hdfs.proxyUser kerberosPrincipal proxyUser start.from hibernate.connection.user
		catalog catalog.tokenEndpoint namespace timeField columns delimiter header
		keystore-password keystorePassword truststore-password hibernate.connection.url connection.url hibernate.connection.<parameter>`) // the test above has the last three
	onlyRead := regexp.MustCompile(`(?i)(keystore|truststore|keytab|keyFile|caFile|schemaFile|schemaURL|checkpointDir|dataDirs|properties\.file)$|^directory$|^(filegroups|encryption\.keyProvider)\.`)
	p := &Policy{Config: Config{AllowRead: []string{"/r"}, AllowWrite: []string{"/w"}}}
	for _, category := range kinds.Categories() {
		for _, kind := range kinds.All(category) {
			for _, property := range kind.Properties {
				name := property.Name
				allows := func(path string) bool { return p.checkValue(kind, name, path) == nil }
				isText := (property.Type == kinds.String || property.Type == kinds.List) && !slices.Contains(noPaths, name)
				switch {
				case category == kinds.ConfigFilter, property.Support == kinds.Missing: // hosts get YAML, which has no filters
				case property.Type != kinds.Path && (!isText || !looksLikePath.MatchString(name+" "+property.Meaning)):
				case isText && namePart.MatchString(name) && !allows("../x"):
				case allows("/x") || !allows("/w/x"):
					t.Errorf("%s %s: %s is not checked; give it the type Path, or add it to noPaths", category, kind.Name, name)
				case allows("/r/x") != onlyRead.MatchString(name):
					t.Errorf("%s %s: add %s to either written or onlyRead", category, kind.Name, name)
				}
			}
		}
	}
}

func TestAnAccountSurvivesACrash(t *testing.T) {
	channel := func(next int64, replayed bool, l agent.Ledger) []agent.ChannelStatus {
		return []agent.ChannelStatus{{Part: agent.Part{Name: "c", Ledger: l}, NextOffset: next, Replayed: replayed}}
	}
	ran, restarted := agent.Ledger{Received: 10, Delivered: 6, Held: 4}, agent.Ledger{Carried: 3, Received: 1, Held: 4}
	for name, c := range map[string]struct {
		before, after []agent.ChannelStatus
		want          agent.Ledger
	}{
		"the log went on":      {channel(10, true, ran), channel(21, true, restarted), agent.Ledger{Received: 21, Delivered: 17, Held: 4}},
		"some were dead":       {channel(10, true, ran), []agent.ChannelStatus{{Part: agent.Part{Name: "c", Ledger: restarted}, NextOffset: 21, DeadTotal: 2}}, agent.Ledger{Received: 21, Delivered: 15, DeadLettered: 2, Held: 4}},
		"the log has a gap":    {channel(10, true, ran), channel(21+minOffsetGap, true, restarted), agent.Ledger{Received: 11, Delivered: 6, Held: 4, Unaccounted: 1}},
		"the channel is gone":  {channel(10, true, ran), nil, ran},
		"memory is lost":       {channel(0, false, ran), nil, agent.Ledger{Received: 10, Delivered: 6, Unaccounted: 4}},
		"memory is read again": {channel(0, true, ran), channel(0, true, agent.Ledger{Received: 4, Held: 4}), ran},
	} {
		a := &account{Logs: map[string]logState{}}
		a.update(agent.Status{Channels: c.before})
		a.update(agent.Status{Channels: []agent.ChannelStatus{{Part: agent.Part{Name: "c"}, Stale: true}}})
		a.update(agent.Status{Channels: c.before})
		if a.update(agent.Status{Channels: c.after, Started: time.Now()}); a.ledger(true) != c.want {
			t.Errorf("%s: %+v, want %+v", name, a.ledger(true), c.want)
		}
	}
}

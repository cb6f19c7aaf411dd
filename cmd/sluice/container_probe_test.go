package main

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/sluicehq/sluice/cmd/sluice/internal/container"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOnlyAnUnconfiguredListenerIsOpened(t *testing.T) {
	for environ, want := range map[string]string{
		"":                                  "0.0.0.0:9092 localhost:9092",
		"SLUICE_HTTP=0.0.0.0:8484":          "0.0.0.0:9092 localhost:9092",
		"SLUICE_KAFKA_ADVERTISE=kafka:9092": "0.0.0.0:9092 kafka:9092",
		"SLUICE_KAFKA=127.0.0.1:9092":       "",
		"SLUICE_KAFKA=0.0.0.0:9092":         "",
		"SLUICE_KAFKA=":                     "",
		"SLUICE_CLUSTER=127.0.0.1:6222 SLUICE_BOOTSTRAP=n1": "",
		"SLUICE_ACLS=true":              "",
		"SLUICE_SUPER_USERS=User:admin": "",
		"SLUICE_INITIAL_USERS=users":    "",
	} {
		n, origins, err := config.Read(config.Input{Standard: map[string]string{"kafka": "127.0.0.1:9092"}, Environ: strings.Fields(environ)})
		must(t, err)
		got := ""
		if container.OpenListener(&n, origins) {
			got = n.Kafka.Listen + " " + n.Kafka.Advertise
		}
		if got != want || n.Kafka.AllowPublic != (want != "") || n.InsecurePublic {
			t.Errorf("%q: opened %q (Kafka may be public: %t, all may: %t), want %q", environ, got, n.Kafka.AllowPublic, n.InsecurePublic, want)
		}
	}
}

func TestTheNodeIsFoundByItsOpenLockFile(t *testing.T) {
	proc := t.TempDir()
	process := func(pid string, files ...string) string {
		dir, fd := t.TempDir(), filepath.Join(proc, pid, "fd")
		must(t, os.MkdirAll(fd, 0o700))
		must(t, os.Symlink(filepath.Join(dir, "lock"), filepath.Join(fd, "3")))
		for _, name := range files {
			must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
		}
		return dir
	}
	process("1") // another program's lock
	if dir, err := container.FindNode(proc); err == nil {
		t.Errorf("found %s where no node runs", dir)
	}
	want := process("7", admin.SocketName)
	if dir, err := container.FindNode(proc); dir != want {
		t.Errorf("found %q (%v), want %s", dir, err, want)
	}
	process("8", admin.SocketName)
	if _, err := container.FindNode(proc); err == nil || !strings.Contains(err.Error(), "--server") {
		t.Errorf("with two nodes: %v, want an error that names --server", err)
	}
}

func TestAProbePassesOnlyIfTheListenerAnswers(t *testing.T) {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1))
	must(t, err)
	defer broker.Close()
	mutualTLS := httptest.NewUnstartedServer(http.NotFoundHandler())
	mutualTLS.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	mutualTLS.StartTLS()
	defer mutualTLS.Close()
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer func() { _ = mute.Close() }()

	for _, c := range []struct {
		what    string
		l       config.Listener
		answers bool
	}{
		{"a broker", config.Listener{Listen: broker.ListenAddrs()[0], Protocol: "PLAINTEXT"}, true},
		{"mutual TLS", config.Listener{Listen: mutualTLS.Listener.Addr().String(), Protocol: "SSL"}, true},
		{"no TLS", config.Listener{Listen: web.Listener.Addr().String(), Protocol: "SSL"}, false},
		{"a port that only accepts", config.Listener{Listen: mute.Addr().String(), Protocol: "PLAINTEXT"}, false},
	} {
		limit := time.Minute
		if !c.answers {
			limit = 50 * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		if err := container.Probe(ctx, c.l); (err == nil) != c.answers {
			t.Errorf("%s: %v, want an answer: %t", c.what, err, c.answers)
		}
		cancel()
	}
}

//go:build long

package fleet

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/kafka"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newService returns that of a single node, without a port.
func newService(t *testing.T) (*Service, *broker.Broker) {
	b, log := brokertest.Start(t), slog.New(slog.DiscardHandler)
	peers := peerhttp.New(peerhttp.Options{Members: func() []peerhttp.Member { return []peerhttp.Member{{Name: "n1", Self: true, Up: true}} }})
	s := New(Node{
		Log: log, Peers: peers, Broker: func() (*broker.Broker, error) { return b, nil }, Current: func() bool { return true },
		CheckBatch: kafka.New(kafka.Options{Broker: b, Log: log, Quotas: kafka.NewQuotas()}).CheckBatch,
		Topic: func(context.Context, inprocess.Identity, string) (producer.Topic, error) {
			return producer.Topic{Partitions: 1}, nil
		},
	}, nil)
	peers.Serve(s, log)
	t.Cleanup(func() { s.Close(); must(t, peers.Close()) })
	return s, b
}

func enroll(t *testing.T, s *Service, name string, q admin.JoinTokenRequest) *storedHost {
	token, err := s.CreateToken(t.Context(), q, "")
	must(t, err)
	h, _, err := s.enroll(t.Context(), login{name: name, secret: name, token: token.Token}, Hello{}, admin.FleetHost{})
	must(t, err)
	return h
}

func TestOnlyEphemeralHostsThatStayAwayAreRemoved(t *testing.T) {
	s, _ := newService(t)
	enroll(t, s, "permanent", admin.JoinTokenRequest{})
	for _, name := range []string{"gone", "connected", "recent"} {
		enroll(t, s, name, admin.JoinTokenRequest{Ephemeral: true})
	}
	c, elected := &coordinator{Service: s}, time.Now().Add(time.Hour)
	s.observer.expires = elected
	s.observer.last.hosts = map[string]admin.FleetHost{"connected": {State: admin.HostConnected}, "recent": {LastSeen: elected.Add(5 * time.Minute)}}
	for minute := range 30 {
		c.forgetEphemeral(t.Context(), elected.Add(time.Duration(minute)*time.Minute))
		for name, want := range map[string]bool{"permanent": true, "connected": true, "gone": minute <= 15, "recent": minute <= 20} {
			if s.Has(name) != want {
				t.Fatalf("%d minutes after the election, host %s is kept: %t, want %t", minute, name, !want, want)
			}
		}
	}
}

func TestAQuotaDelaysAHostAlsoBeyondItsCall(t *testing.T) {
	s, b := newService(t)
	_, created := b.Catalog.Controller().CreateTopics(t.Context(), []controller.NewTopic{{Name: "t", Partitions: 1, Factor: 1}}, false)
	_, limited := b.Catalog.Controller().AlterQuotas(t.Context(), []controller.QuotaAlteration{{
		Entity: []controller.QuotaEntity{{Type: "user", Name: "host-slow"}}, Values: map[string]*float64{"producer_byte_rate": new(1.0)},
	}}, false)
	must(t, errors.Join(created, limited, b.Progress.AwaitTopics(t.Context(), "t")))
	timedOut, cancel := context.WithCancel(t.Context())
	cancel()
	for name, want := range map[string]time.Duration{"slow": time.Hour, "free": 0} {
		var packer record.Packer
		packer.Add(nil, make([]byte, 3600), nil, time.Now().UnixMilli())
		batch, err := packer.Batch(record.None, -1, -1, -1)
		must(t, err)
		rest, err := s.gateway.writer.serve(timedOut, enroll(t, s, name, admin.JoinTokenRequest{}), "", Frame{Op: OpAppend, JSON: encode(Partition{Topic: "t"}), Data: batch})
		if must(t, err); rest.(time.Duration).Round(10*time.Minute) != want {
			t.Errorf("host %s is told to wait %v, want about %v", name, rest, want)
		}
	}
}

func TestEachClaimOfABatchGetsItsOwnAnswer(t *testing.T) {
	s, _ := newService(t)
	address, err := s.gateway.port.listen("127.0.0.1:0")
	must(t, err)
	own, err := s.gateway.port.conn.Load().GetClientID() // any open connection will do
	must(t, err)
	live := &session{client: own, login: login{name: "held", address: address}, pong: make(chan struct{})}
	close(live.pong)
	live.claim.Store(new("first"))
	s.gateway.sessions.add(live)
	s.gateway.claims.sent = time.Now().Add(-claimEvery * 3 / 4)
	var all sync.WaitGroup
	for host, want := range map[string]string{"a": "", "held": address, "z": ""} {
		all.Go(func() {
			if holder, err := s.gateway.claims.ask(t.Context(), claim{ID: "second", Host: host}); holder != want || err != nil {
				t.Errorf("host %s is held by %q, %v; want %q", host, holder, err, want)
			}
		})
	}
	all.Wait()
}

func TestACrowdIsAdmittedSlowlyAndKeepsNobodyOut(t *testing.T) {
	for name, want := range map[string]int64{"quick": 5 * minAdmitRate, "stalled": maxLogins} {
		synctest.Test(t, func(t *testing.T) {
			a := newAdmission()
			handshake, finish := context.WithCancel(t.Context())
			if name == "quick" {
				finish()
			}
			defer finish()
			var admitted atomic.Int64
			for range 500 {
				go func() {
					if a.wait(t.Context(), handshake, "10.0.0.1", 0) == nil {
						admitted.Add(1)
					}
				}()
			}
			if time.Sleep(4*time.Second + time.Millisecond); admitted.Load() != want {
				t.Errorf("%s handshakes: %d began in 4 s, want %d", name, admitted.Load(), want)
			}
			if must(t, a.wait(t.Context(), handshake, "10.0.0.2", 0)); admitted.Load() > want+minAdmitRate {
				t.Errorf("%s handshakes: another address has waited for %d of them", name, admitted.Load()-want)
			}
		})
	}
}

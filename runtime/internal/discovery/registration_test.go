package discovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/internal/client/zookeeper/zktest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func testBroker(t *testing.T, id int32) Broker {
	return Broker{ID: id, Dir: t.TempDir(), Listen: "127.0.0.1:0"}
}

// join registers b until the test ends, and checks the voters that it is told.
func join(t *testing.T, connect string, b Broker, voters ...int32) {
	r, err := Register(t.Context(), connect, b, t.Logf)
	if err != nil {
		t.Errorf("broker %d: %v", b.ID, err)
		return
	}
	t.Cleanup(r.Close)
	if c, _ := r.Cluster(); !slices.Equal(c.Voters, voters) {
		t.Errorf("broker %d has the voters %v, want %v", b.ID, c.Voters, voters)
	}
	r.Keep(func(err error) { t.Errorf("broker %d was stopped: %v", b.ID, err) }, func() { t.Errorf("broker %d was restarted", b.ID) })
}

func TestBrokersKeepTheirVotersWhenZooKeeperLosesItsData(t *testing.T) {
	tier.Long(t)
	server := zktest.Start(t)
	brokers := []Broker{testBroker(t, 1), testBroker(t, 2), testBroker(t, 3)}
	var starting sync.WaitGroup
	for _, b := range brokers {
		starting.Go(func() { join(t, server.Addr, b, 1, 2, 3) })
	}
	starting.Wait()
	join(t, zktest.Start(t).Addr, brokers[1], 1, 2, 3) // from its disk

	server.Set("/"+recordZnode, "")
	server.Disconnect()
	join(t, server.Addr, testBroker(t, 4), 1, 2, 3) // from the running ones
}

func TestABrokerDoesNotStartBesideOneThatItCannotJoin(t *testing.T) {
	server := zktest.Start(t)
	server.Set("/kafka/brokers/ids/3", "{}")
	server.Set("/sluice-id-1-twin", "")
	server.Set("/sluice-id-2-lone", "")
	server.Set("/sluice-cluster-lone", `{"standalone":2}`)
	server.Set("/sluice-cluster-junk", "{")
	for root, want := range map[string]string{"/kafka": "an Apache Kafka broker", "/twin": "has the id 1", "/lone": "runs standalone", "/junk": "damaged"} {
		ctx, cancel := context.WithCancel(t.Context())
		said := ""
		r, err := Register(ctx, server.Addr+root, testBroker(t, 1), func(format string, args ...any) {
			said = fmt.Sprintf(format, args...)
			cancel()
		})
		r.Close()
		if err == nil || !strings.Contains(said, want) {
			t.Errorf("at %s it says %q and ends with %v; want it to wait, and say %q", root, said, err, want)
		}
	}
}

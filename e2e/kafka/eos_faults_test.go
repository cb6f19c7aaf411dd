package kafka

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// eos is a node with what is done to it.
type eos struct {
	t       *testing.T
	fault   eosFault
	node    *harness.KafkaNode
	proxy   *check.Proxy
	clients string // where clients connect to

	kills *harness.Disturber
}

func newEOS(t *testing.T, f eosFault, seed uint64) *eos {
	t.Helper()
	e := &eos{t: t, fault: f}
	e.kills = harness.Disturb(max(f.killNode, f.killActor), e.kill)
	if !f.proxied {
		e.node = harness.NewKafkaNode(t)
		e.clients = e.node.Addr
		return e
	}
	var node atomic.Pointer[harness.KafkaNode]
	broker := func() string {
		if k := node.Load(); k != nil {
			return k.Up()
		}
		return ""
	}
	p, err := check.NewProxy(broker, check.RandomPlan(seed, 12, 3*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	e.proxy, e.clients = p, p.Addr()
	p.OnEnd = e.kills.Ended
	e.node = harness.NewKafkaNode(t, "--kafka-advertise", p.Addr(), "--allow-chaos")
	node.Store(e.node)
	p.Start()
	return e
}

// kill does a fault whose time has come.
func (e *eos) kill(number int) {
	if e.fault.killNode > 0 {
		e.node.Kill()
		e.node.Start()
	} else {
		e.killCoordinators(number)
	}
}

// killCoordinators ends the actors that coordinate transactions, which start
// anew: one is killed and has to wait for it, the others do at once. Each is
// killed once only: an actor that fails again and again is given up in the end.
func (e *eos) killCoordinators(number int) {
	var paths []string
	for path := range harness.Actors(e.t, e.node.Data()) {
		if strings.Contains(path, "/txn/") {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	for i, path := range paths {
		verb := "restart"
		if i == number {
			verb = "kill"
		}
		if _, errs, code := harness.Call(e.t, "actor", verb, path, "--server", e.node.Data()); code != 0 {
			e.t.Errorf("actor %s %s: exit code %d: %s", verb, path, code, errs)
		}
	}
	if len(paths) == 0 {
		e.t.Error("no coordinator was found to kill")
	}
}

// calm ends the faults, when everything that was held back has been sent.
func (e *eos) calm() {
	e.kills.Calm()
	if e.proxy != nil {
		e.proxy.Late()
	}
}

// faults says what was done.
func (e *eos) faults() string {
	if e.proxy == nil {
		return fmt.Sprintf("%d kills", e.kills.Count)
	}
	p := e.proxy
	return fmt.Sprintf("%d kills, %d requests repeated, %d held back, %d answers swallowed, %d late ones answered",
		e.kills.Count, p.Repeated.Load(), p.HeldBack.Load(), p.Swallowed.Load(), p.Sent.Load())
}

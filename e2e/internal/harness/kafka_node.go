package harness

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/internal/backoff"
)

// KafkaNode is a node that serves Kafka's protocol on one address over all its
// runs.
type KafkaNode struct {
	T    *testing.T
	Dir  string
	Addr string
	Args []string

	mu  sync.Mutex
	Run *Node // nil between two runs
}

// NewKafkaNode starts a node on a free port. args are added to those of serve.
func NewKafkaNode(t *testing.T, args ...string) *KafkaNode {
	t.Helper()
	k := &KafkaNode{T: t, Dir: WorkDir(t), Addr: FreeAddr(t), Args: args}
	k.Start()
	return k
}

// NewNodeBehindADoor starts a node that clients reach through a proxy, at door,
// which stays when the node goes.
func NewNodeBehindADoor(t *testing.T, args ...string) (k *KafkaNode, door string) {
	t.Helper()
	p, err := check.NewProxy(func() string { return k.Up() }, check.NoTricks)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	p.Patient = true
	k = NewKafkaNode(t, append(args, "--kafka-advertise", p.Addr())...)
	p.Start()
	return k, p.Addr()
}

func (k *KafkaNode) Start() {
	k.T.Helper()
	args := append([]string{"serve", "--data", k.Data(), "--kafka", k.Addr, "--http", "127.0.0.1:0", "--ready-json"}, k.Args...)
	n := Start(k.T, filepath.Join(k.Dir, "stderr"), Command(nil, args...))
	n.MustBeReady()
	k.mu.Lock()
	k.Run = n
	k.mu.Unlock()
}

func (k *KafkaNode) Data() string { return filepath.Join(k.Dir, "data") }

// Kill ends the run at once: kill -9.
func (k *KafkaNode) Kill() {
	k.mu.Lock()
	n := k.Run
	k.Run = nil
	k.mu.Unlock()
	n.Kill()
}

// Up is the address while the node runs, else "".
func (k *KafkaNode) Up() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.Run == nil {
		return ""
	}
	return k.Addr
}

// Stop has the node end in order.
func (k *KafkaNode) Stop() {
	k.T.Helper()
	k.mu.Lock()
	n := k.Run
	k.Run = nil
	k.mu.Unlock()
	n.Stop()
}

// Messages are the last lines that the node wrote.
func (k *KafkaNode) Messages() string { return LastLines(filepath.Join(k.Dir, "stderr"), 40) }

// CreateTopic makes a topic, by Kafka's protocol.
func (k *KafkaNode) CreateTopic(name string, partitions int32) {
	k.T.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(k.Addr))
	if err != nil {
		k.T.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(k.T.Context(), StillMax)
	defer cancel()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 1, nil, name); err != nil {
		k.T.Fatalf("create topic %s: %v\n%s", name, err, k.Messages())
	}
}

// Killer kills a node again and again, and starts it on the same data.
type Killer struct {
	stop  func()
	Done  chan struct{}
	kills int
}

// KillLoop kills the node times times, each time after it has run for a while.
func (k *KafkaNode) KillLoop(times int, pause func() time.Duration) *Killer {
	return startKiller(k.T, times, pause, func(int) {
		k.Kill()
		k.Start()
	})
}

// startKiller calls restart times times, with the number of the calls before, each after
// a pause. It does not outlive the test.
func startKiller(t testing.TB, times int, pause func() time.Duration, restart func(n int)) *Killer {
	stopped, stop := context.WithCancel(context.Background())
	l := &Killer{stop: stop, Done: make(chan struct{})}
	t.Cleanup(func() { l.End() })
	go func() {
		defer close(l.Done)
		for l.kills < times {
			if !backoff.Sleep(stopped, pause()) {
				return
			}
			restart(l.kills)
			l.kills++
		}
	}()
	return l
}

// End lets the node run from now on, and says how often it was killed.
func (l *Killer) End() int {
	l.stop()
	<-l.Done
	return l.kills
}

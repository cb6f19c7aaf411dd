package daemon_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestRunDrainsWhenItsContextEndsAndLeavesNoGoroutine(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	events, started := make(chan string), make(chan *daemon.Daemon, 1)
	o := options(t)
	o.Kinds, o.Definitions = allKinds(events), []deploy.Definition{inline("f.yaml", strings.Replace(yamlConf, "file", "memory", 1))}
	o.OnReady = func(d *daemon.Daemon) { started <- d }
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- daemon.Run(ctx, o) }()
	d := receive(t, started)
	until(t, "the channel holds the events", func() bool { return held(d) == 2 })
	cancel()
	until(t, "it drains", func() bool { return d.Status().Draining })
	expect(t, events, "ONE", "TWO")
	if err := receive(t, ended); err != nil {
		t.Errorf("Run returned %v", err)
	}
	if _, err := os.Stat(filepath.Join(o.Config.Dir, admin.SocketName)); err == nil {
		t.Error("the admin socket is left")
	}
}

func TestAnUnfinishedRequestDoesNotFailTheStop(t *testing.T) {
	tier.Medium(t)
	o := options(t)
	d := start(t, o)
	conn, err := net.Dial("unix", filepath.Join(o.Config.Dir, admin.SocketName))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, writeErr := io.WriteString(conn, "POST /api/v1/deploy HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n")
	if answer, err := bufio.NewReader(conn).ReadString('\n'); !strings.Contains(answer, "100 Continue") {
		t.Fatalf("the node does not wait for the body: %q, %v", answer, errors.Join(writeErr, err))
	}
	if err := d.Stop(t.Context()); err != nil {
		t.Errorf("Stop returned %v", err)
	}
}

func TestAFailedStartReleasesTheDataDirectory(t *testing.T) {
	o := options(t)
	o.Definitions = []deploy.Definition{inline("f.yaml", yamlConf)} // without its kinds
	if _, err := daemon.Start(t.Context(), o); !errors.Is(err, deploy.ErrBadConfig) {
		t.Fatalf("got %v, want ErrBadConfig", err)
	}
	o.Definitions = nil
	start(t, o)
}

func TestAStoreThatCannotWriteStopsTheDaemonAndNotTheProcess(t *testing.T) {
	o := options(t)
	o.Config.Kafka.Listen, o.Config.Kafka.AutoCreateTopics = "127.0.0.1:0", true
	d := start(t, o)
	client := newKafkaClient(t, kgo.SeedBrokers(d.Node().KafkaAddr()), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("small")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	// A large batch needs a segment file, which cannot be made below a plain file.
	segments := filepath.Join(o.Config.Dir, "segments")
	if err := errors.Join(os.RemoveAll(segments), os.WriteFile(segments, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	client.Produce(t.Context(), kgo.SliceRecord(bytes.Repeat([]byte("x"), 100<<10)), nil)
	receive(t, d.Done())
	if err := d.Stop(t.Context()); err == nil || !strings.Contains(err.Error(), "segments") {
		t.Errorf("Stop returned %v, want the store's error", err)
	}
}

var errDisk = errors.New("disk on fire")

// unsyncable is a durable sink whose fsync fails.
type unsyncable struct{}

func (unsyncable) Deliver(context.Context, *sinkapi.Batch) error { return nil }
func (unsyncable) Close() error                                  { return nil }
func (u unsyncable) Pending() sinkapi.Pending                    { return u }
func (unsyncable) Sync() (sinkapi.State, error)                  { return nil, errDisk }
func (unsyncable) Committed()                                    {}

func TestAFailedFsyncEndsRunWithItsErrorAndLosesNothing(t *testing.T) {
	tier.Slow(t)
	o := options(t)
	o.Definitions = []deploy.Definition{inline("f.yaml", yamlConf)}
	o.Kinds = []kinds.Kind{wordsKind, upperKind, daemon.SinkKind(kinds.Kind{Name: "chan"},
		func(topologies.Settings, sinkapi.Env) (sinkapi.Sink, error) { return unsyncable{}, nil })}
	ended := make(chan error, 1)
	go func() { ended <- daemon.Run(t.Context(), o) }()
	if err := receive(t, ended); !errors.Is(err, errDisk) {
		t.Fatalf("Run returned %v, want the sink's error", err)
	}
	events := make(chan string)
	o.Kinds = allKinds(events)
	start(t, o)
	expect(t, events, "ONE", "TWO")
}

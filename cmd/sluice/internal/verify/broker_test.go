//go:build long

package verify

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/failure"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

const verifyTopic = "t"

// verifyBroker is a fake Kafka that a test makes misbehave.
type verifyBroker struct {
	*kfake.Cluster
	t       *testing.T
	timeout time.Duration
}

func newVerifyBroker(t *testing.T, options ...kfake.Opt) *verifyBroker {
	t.Helper()
	c, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &verifyBroker{Cluster: c, t: t, timeout: time.Minute}
}

func (b *verifyBroker) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Error(err)
	}
}

func (b *verifyBroker) client(options ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.ListenAddrs()...), kgo.DefaultProduceTopic(verifyTopic))...)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(cl.Close)
	return cl
}

// await waits for n more requests of a kind.
func (b *verifyBroker) await(key kmsg.Key, n int) {
	seen := b.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Observe: true, Count: -1})
	defer seen.Remove()
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	b.must(seen.Wait(ctx, n))
}

// awaitAcks returns when records have been acknowledged: a producer starts with one request at a time.
func (b *verifyBroker) awaitAcks() { b.await(kmsg.Produce, 3) }

// verifyDuring runs a verification, and interrupts it when script returns.
func (b *verifyBroker) verifyDuring(script func()) *result {
	b.t.Helper()
	client, err := clientprops.Read(clientprops.Producer, []clientprops.Setting{
		{Name: "bootstrap.servers", Value: strings.Join(b.ListenAddrs(), ",")}, {Name: "compression.type", Value: "none"},
	})
	if err != nil {
		b.t.Fatal(err)
	}
	client.Options = append(client.Options, kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }))
	r := &run{
		options: options{topic: verifyTopic, seconds: 60, rate: 2000, partitions: 1, replicas: -1, force: true, timeout: b.timeout},
		client:  client, progress: cli.NewStatusLine(io.Discard, redrawEvery), grace: time.Nanosecond,
	}
	defer r.progress.Close()
	stop, interrupt := context.WithCancel(b.t.Context())
	go func() {
		defer interrupt()
		b.awaitAcks()
		script()
	}()
	res, err := r.do(b.t.Context(), stop)
	<-stop.Done()
	if err != nil {
		b.t.Fatal(err)
	}
	if res.Found+res.Lost+res.Unchecked != res.Acknowledged {
		b.t.Errorf("the counts do not add up: %+v", res)
	}
	return res
}

// command runs sluice verify against b for an instant.
func (b *verifyBroker) command(args ...string) (output string, code int) {
	cmd := Command()
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	var out, errs strings.Builder
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	cmd.SetArgs(append([]string{"--bootstrap-server", b.ListenAddrs()[0], "--topic", verifyTopic, "--seconds", "0.02"}, args...))
	err := cmd.ExecuteContext(b.t.Context())
	if err != nil && !cli.IsQuiet(err) {
		failure.Complain(&errs, err)
	}
	return out.String() + errs.String(), failure.ExitCode(err)
}

// dropNextBatch acknowledges a batch without storing it, and returns its number of records.
func (b *verifyBroker) dropNextBatch() int64 {
	dropped := make(chan int64, 1)
	b.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		req := r.(*kmsg.ProduceRequest)
		var batch kmsg.RecordBatch
		b.must(batch.ReadFrom(req.Topics[0].Partitions[0].Records))
		dropped <- int64(batch.NumRecords)
		p := kmsg.NewProduceResponseTopicPartition()
		p.BaseOffset = int64(batch.FirstSequence) // where it belongs in a new topic
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		resp.Topics = []kmsg.ProduceResponseTopic{{Topic: verifyTopic, TopicID: req.Topics[0].TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{p}}}
		return resp, nil, true
	})
	return <-dropped
}

// rewriteBatches lets change alter each produced batch before it is stored, until it returns true.
func (b *verifyBroker) rewriteBatches(change func(*kmsg.RecordBatch, []kmsg.Record) (last bool)) (done <-chan struct{}) {
	ended := make(chan struct{})
	b.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		raw := &r.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records
		var batch kmsg.RecordBatch
		b.must(batch.ReadFrom(*raw))
		list := make([]kmsg.Record, batch.NumRecords)
		for i, rest := 0, batch.Records; i < len(list); i++ {
			length, n := binary.Varint(rest)
			b.must(list[i].ReadFrom(rest[:n+int(length)]))
			rest = rest[n+int(length):]
		}
		if change(&batch, list) {
			b.DropControl()
			close(ended)
		}
		batch.Records = nil
		for i, record := range list {
			record.OffsetDelta = int32(i)
			batch.Records = record.AppendTo(batch.Records)
		}
		*raw = batch.AppendTo(nil)
		binary.BigEndian.PutUint32((*raw)[17:], crc32.Checksum((*raw)[21:], crc32.MakeTable(crc32.Castagnoli)))
		return nil, nil, false
	})
	return ended
}

// answerOffsets makes the broker say that the log spans [0, end), until the test ends.
func (b *verifyBroker) answerOffsets(end int64) {
	b.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
		b.KeepControl()
		p := kmsg.NewListOffsetsResponseTopicPartition()
		if p.Offset = 0; r.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp == -1 {
			p.Offset = end
		}
		resp := r.ResponseKind().(*kmsg.ListOffsetsResponse)
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: verifyTopic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}
		return resp, nil, true
	})
}

// answerFetches makes the broker answer every fetch with these bytes.
func (b *verifyBroker) answerFetches(batches []byte) {
	b.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		b.KeepControl()
		p := kmsg.NewFetchResponseTopicPartition()
		p.HighWatermark, p.RecordBatches = 1<<40, batches
		resp := r.ResponseKind().(*kmsg.FetchResponse)
		resp.Topics = []kmsg.FetchResponseTopic{{Topic: verifyTopic, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
		return resp, nil, true
	})
}

// verifyWant checks the exit code of res, and that its text has each phrase.
func verifyWant(t *testing.T, res *result, code int, phrases ...string) {
	t.Helper()
	var text strings.Builder
	if err := res.writeText(&text); err != nil {
		t.Fatal(err)
	}
	verifyWantOutput(t, text.String(), res.exitCode(), code, phrases...)
}

func verifyWantOutput(t *testing.T, output string, got, code int, phrases ...string) {
	t.Helper()
	t.Log(output)
	if got != code {
		t.Errorf("exit code %d, want %d", got, code)
	}
	for _, phrase := range phrases {
		if !strings.Contains(output, phrase) {
			t.Errorf("the output lacks %q", phrase)
		}
	}
}

package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// dlqNode is a node whose sink rejects bodies that contain "bad", and delivers the others to events.
type dlqNode struct {
	t      *testing.T
	d      *daemon.Daemon
	api    *admin.Client
	events chan string
	down   atomic.Bool
}

type dlqSink struct {
	*dlqNode
	env sinkapi.Env
}

func (dlqSink) Close() error { return nil }

func (s dlqSink) Deliver(_ context.Context, batch *sinkapi.Batch) error {
	if s.down.Load() {
		return errors.New("down")
	}
	return batch.Each(func(b *record.Slab, i int) error {
		if body := string(b.Body(i)); strings.Contains(body, "bad") {
			s.env.DeadLetter(b, i, "bad", "it is bad")
		} else {
			s.events <- body
		}
		return nil
	})
}

func dlqStart(t *testing.T, o daemon.Options, conf string, lines ...string) *dlqNode {
	n, in := &dlqNode{t: t, events: make(chan string, 100)}, t.TempDir()
	if err := os.WriteFile(filepath.Join(in, "log"), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	o.Kinds = []kinds.Kind{daemon.SinkKind(kinds.Kind{Name: "picky"},
		func(_ topologies.Settings, env sinkapi.Env) (sinkapi.Sink, error) { return dlqSink{n, env}, nil })}
	o.Definitions = []deploy.Definition{inline("f.conf", fmt.Sprintf(`a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = taildir
a.sources.r.filegroups = g
a.sources.r.filegroups.g = %s/log
a.sources.r.positionFile = %[1]s/position
a.sources.r.channels = c
a.sinks.k.type = picky
a.sinks.k.channel = c
%s`, in, conf))}
	n.d = start(t, o)
	n.api = api(t, n.d)
	return n
}

func (n *dlqNode) letters(queue string, want int) (letters []admin.DeadLetter) {
	n.t.Helper()
	until(n.t, fmt.Sprint(queue, " has ", want, " letters and the channel is empty"), func() bool {
		letters = nil
		query := admin.DeadLetterQuery{DeadLetterSelection: admin.DeadLetterSelection{Queue: queue}, Limit: 2}
		for more := n.d.Status().Ledger.Held == 0; more; more = query.Cursor != "" {
			page, err := n.api.DeadLetters(n.t.Context(), "", query)
			if err != nil {
				return false
			}
			if letters, query.Cursor = append(letters, page.Letters...), page.Next; page.Next == "" {
				return len(letters) == want
			}
		}
		return false
	})
	if ledger := n.d.Status().Ledger; ledger.Unaccounted != 0 {
		n.t.Errorf("the ledger is %+v", ledger)
	}
	return letters
}

func (n *dlqNode) await(job admin.DeadLetterJob, err error) admin.DeadLetterJob {
	n.t.Helper()
	until(n.t, "the job ends", func() bool {
		if err == nil && job.Finished.IsZero() {
			job, err = n.api.DeadLetterJob(n.t.Context(), "", job.ID)
		}
		return err != nil || !job.Finished.IsZero()
	})
	if err != nil || job.State != "done" {
		n.t.Fatalf("job %+v: %v", job, err)
	}
	return job
}

func (n *dlqNode) edit(queue, id, body string) {
	n.t.Helper()
	if _, err := n.api.EditDeadLetter(n.t.Context(), "", admin.DeadLetterEdit{Queue: queue, ID: id, Body: new([]byte(body))}); err != nil {
		n.t.Fatal(err)
	}
}

func TestDLQASinksLettersAreRedrivenOutOfAFullQueueOrComeBack(t *testing.T) {
	tier.Medium(t)
	for _, channel := range []string{"memory", "file\na.channels.c.fsyncPerTransaction = false"} {
		n, ctx := dlqStart(t, options(t), "a.sinks.k.deadLetter.maxBytes = 400\na.channels.c.type = "+channel, "bad 1", "good", "bad 2", "bad 3"), t.Context()
		expect(t, n.events, "good")
		before := n.letters("a/k", 3)
		if s := n.d.Status(); s.Ready() || !strings.Contains(fmt.Sprint(s.Reasons()), "queue is full") {
			t.Errorf("with a full queue: %v", s.Reasons())
		}
		all := admin.DeadLetterSelection{Queue: "a/k"}
		if _, err := n.api.PurgeDeadLetters(ctx, "", admin.DeadLetterPurge{DeadLetterSelection: all}); err == nil {
			t.Error("a purge without a selection was accepted")
		}
		if job := n.await(n.api.PurgeDeadLetters(ctx, "", admin.DeadLetterPurge{DeadLetterSelection: all, All: true, DryRun: true})); job.Done != 3 {
			t.Errorf("dry run: %+v", job)
		}
		n.edit("a/k", before[0].ID, "fixed")
		some := admin.DeadLetterSelection{Queue: "a/k", Where: `body != "bad 3"`}
		n.await(n.api.RedriveDeadLetters(ctx, "", admin.DeadLetterRedrive{DeadLetterSelection: some}))
		expect(t, n.events, "fixed")
		after := n.letters("a/k", 2)
		if after[0].ID != before[2].ID || after[0].Redrives != 0 || after[1].ID != before[1].ID || after[1].Redrives != 1 {
			t.Errorf("%+v became %+v", before, after)
		}
		n.await(n.api.PurgeDeadLetters(ctx, "", admin.DeadLetterPurge{DeadLetterSelection: all, All: true}))
		n.letters("a/k", 0)
		until(t, "nothing is wrong", func() bool { return len(n.d.Status().Reasons()) == 0 })
		if q := n.d.Status().DeadLetterQueues[0]; q.Redriven != 2 || q.Purged != 2 || q.Bytes != 0 {
			t.Errorf("got %+v", q)
		}
	}
}

const dlqInterceptors = `a.channels.c.type = memory
a.sources.r.interceptors = mark check hide
a.sources.r.interceptors.mark.type = expr
a.sources.r.interceptors.mark.body = "[" + body + "]"
a.sources.r.interceptors.check.type = json
a.sources.r.interceptors.hide.type = redact
a.sources.r.interceptors.hide.find = email
`

func TestDLQASourcesLettersResumeAtTheirInterceptorAndAreRedacted(t *testing.T) {
	tier.Medium(t)
	o := options(t)
	o.Config.Kafka.Listen = "127.0.0.1:0"
	n, ctx := dlqStart(t, o, dlqInterceptors, `"ann@example.com`, "still broken", strings.Repeat("x", 2000)), t.Context()
	const queue = "a/r.source"
	n.edit(queue, n.letters(queue, 3)[0].ID, `{"to":"ann@example.com"}`)
	request := admin.DeadLetterRedrive{DeadLetterSelection: admin.DeadLetterSelection{Queue: queue}, All: true}
	if job := n.await(n.api.RedriveDeadLetters(ctx, "", request)); job.Done != 3 || job.Returned != 2 {
		t.Errorf("got %+v", job)
	}
	expect(t, n.events, `{"to":"***"}`)
	back := n.letters(queue, 2)[0]
	if !back.Withheld || back.Body != nil || back.Redrives != 1 {
		t.Errorf("came back as %+v", back)
	}
	if l, err := n.api.UnredactedDeadLetter(ctx, "", queue, back.ID); err != nil || string(l.Body) != "[still broken]" {
		t.Errorf("asked for, it is %+v: %v", l, err)
	}

	client := newKafkaClient(t, kgo.SeedBrokers(n.d.Node().KafkaAddr()), kgo.ConsumeTopics("rejected"))
	defer client.Close()
	configs := map[string]*string{"max.message.bytes": new("1000"), "compression.type": new("uncompressed")}
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, configs, "rejected"); err != nil {
		t.Fatal(err)
	}
	request.Topic = "rejected"
	if _, err := n.api.RedriveDeadLetters(ctx, "", request); err == nil || !strings.Contains(err.Error(), "--unredacted") {
		t.Fatalf("into a topic, past redact: %v", err)
	}
	request.Unredacted = true
	if job := n.await(n.api.RedriveDeadLetters(ctx, "", request)); job.Done != 1 || job.Skipped != 1 {
		t.Fatalf("want the letter that is too large skipped: %+v", job)
	}
	n.letters(queue, 1)
	client.ForceMetadataRefresh()
	if r := client.PollRecords(ctx, 1).Records()[0]; string(r.Value) != "[still broken]" || string(r.Headers[0].Value) != back.ID+"/2" {
		t.Errorf("the topic has %+v", r)
	}
}

func TestDLQALetterIsWithheldUntilItHasPassedItsMasking(t *testing.T) {
	tier.Medium(t)
	n, ctx := dlqStart(t, options(t), `a.channels.c.type = memory
a.sources.r.interceptors = copy check hide
a.sources.r.interceptors.copy.type = expr
a.sources.r.interceptors.copy.headers.line = body
a.sources.r.interceptors.check.type = expr
a.sources.r.interceptors.check.filter = body contains "bad" or int(body) > 0
a.sources.r.interceptors.hide.type = search_replace
a.sources.r.interceptors.hide.searchPattern = secret
a.sources.r.interceptors.hide.replaceString = X
`, "a secret", "bad secret"), t.Context()
	const queue = "a/r.source"
	if l := n.letters("a/k", 1)[0]; l.Withheld || string(l.Body) != "bad X" {
		t.Errorf("the sink's letter is %+v", l)
	}
	listed := n.letters(queue, 1)[0]
	shown, showErr := n.api.DeadLetter(ctx, "", queue, listed.ID)
	edited, editErr := n.api.EditDeadLetter(ctx, "", admin.DeadLetterEdit{Queue: queue, ID: listed.ID, SetHeaders: map[string]string{"a": "b"}})
	query := admin.DeadLetterQuery{DeadLetterSelection: admin.DeadLetterSelection{Queue: queue, Where: "int(body) > 0"}}
	filtered, filterErr := n.api.DeadLetters(ctx, "", query)
	if err := errors.Join(showErr, editErr, filterErr); err != nil || filtered.FilterErrors != 1 || strings.Contains(filtered.FilterError, "secret") {
		t.Fatalf("a filter that fails gives %+v: %v", filtered, err)
	}
	for _, l := range []admin.DeadLetter{listed, shown, edited} {
		if !l.Withheld || l.Body != nil || l.Headers != nil || strings.Contains(l.Reason, "secret") || l.BodyBytes != len("a secret") {
			t.Errorf("got %+v", l)
		}
	}
	query.Where, query.Unredacted = "", true
	page, err := n.api.DeadLetters(ctx, "", query)
	if err != nil || len(page.Letters) != 1 || string(page.Letters[0].Body) != "a secret" || !strings.Contains(page.Letters[0].Reason, "secret") {
		t.Errorf("asked for, they are %+v: %v", page, err)
	}
}

func TestLinesThatDoNotParseAreAWarning(t *testing.T) {
	tier.Medium(t)
	n := dlqStart(t, options(t), `a.channels.c.type = memory
a.sources.r.interceptors = fields
a.sources.r.interceptors.fields.type = parse
a.sources.r.interceptors.fields.format = nginx
`, "one", "two", "three")
	until(t, "health names the interceptor", func() bool {
		s := n.d.Status()
		return s.Ready() && strings.Contains(fmt.Sprint(s.Reasons()), "interceptor fields cannot parse 100 %")
	})
}

func TestDLQALetterStaysWhileItsEventIsOnlyInMemory(t *testing.T) {
	tier.Medium(t)
	n, ctx := dlqStart(t, options(t), "a.channels.c.type = memory", "bad"), t.Context()
	n.edit("a/k", n.letters("a/k", 1)[0].ID, "fixed")
	n.down.Store(true)
	answered := make(chan admin.DeadLetterJob, 1)
	go func() {
		job, _ := n.api.RedriveDeadLetters(ctx, "", admin.DeadLetterRedrive{DeadLetterSelection: admin.DeadLetterSelection{Queue: "a/k"}, All: true})
		answered <- job
	}()
	until(t, "the sink has failed", func() bool { return n.d.Status().Agents[0].Sinks[0].Counts.EventWriteFail > 0 })
	if q := n.d.Status().DeadLetterQueues[0]; q.Letters != 1 || q.Job.State != "running" || q.Job.Done != 0 {
		t.Errorf("before the delivery: %+v with %+v", q, q.Job)
	}
	if _, err := n.api.PurgeDeadLetters(ctx, "", admin.DeadLetterPurge{DeadLetterSelection: admin.DeadLetterSelection{Queue: "a/k"}, All: true}); err == nil {
		t.Error("a purge began during a redrive")
	}
	n.down.Store(false)
	expect(t, n.events, "fixed")
	n.await(receive(t, answered), nil)
	n.letters("a/k", 0)
}

func TestDLQTheAPIRefusesToRemoveANodeWithDeadLetters(t *testing.T) {
	tier.Medium(t)
	n := dlqStart(t, options(t), "a.channels.c.type = memory", "bad")
	n.letters("a/k", 1)
	for _, abandon := range []bool{false, true} {
		err := n.api.Drain(t.Context(), admin.DrainNode{Node: n.d.Status().Node, Remove: true, Abandon: abandon})
		if refused := errors.Is(err, admin.ErrBadConfig) && strings.Contains(err.Error(), "dead letters of a/k"); refused == abandon {
			t.Errorf("with abandon %t: got %v, want the letters named only without it", abandon, err)
		}
	}
}

func TestTheAPIRefusesToRemoveANodeWithEventsOfAnAgentThatIsGone(t *testing.T) {
	tier.Medium(t)
	n := dlqStart(t, options(t), "a.channels.c.type = file\na.sinks =", "x", "y")
	until(t, "the channel has the events", func() bool { return n.d.Status().Agents[0].Channels[0].Size == 2 })
	if err := n.api.Undeploy(t.Context(), n.d.Status().Agents[0].Topology); err != nil {
		t.Fatal(err)
	}
	for _, abandon := range []bool{false, true} {
		err := n.api.Drain(t.Context(), admin.DrainNode{Node: n.d.Status().Node, Remove: true, Abandon: abandon})
		if refused := errors.Is(err, admin.ErrBadConfig) && strings.Contains(err.Error(), "2 events in a/c"); refused == abandon {
			t.Errorf("with abandon %t: got %v, want the events named only without it", abandon, err)
		}
	}
}

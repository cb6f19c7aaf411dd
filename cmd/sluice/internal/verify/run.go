package verify

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

const (
	// graceMax is how long an answer that a lagging broker could give must persist to be believed.
	graceMax = 10 * time.Second
	// interruptedFlushMax is how long outstanding acknowledgements are awaited after Ctrl-C.
	interruptedFlushMax = 5 * time.Second
	retryEvery          = 100 * time.Millisecond
	watchEvery          = 250 * time.Millisecond
	redrawEvery         = 500 * time.Millisecond
)

// run is one verification.
type run struct {
	options
	client   *clientprops.Client
	progress *cli.StatusLine
	grace    time.Duration
}

// do prepares the topic, writes, reads back and compares. Writing ends early with stop.
func (r *run) do(ctx, stop context.Context) (*result, error) {
	// Short timeouts let the clients leave a hung broker within a short run.
	clientOptions := slices.Concat([]kgo.Opt{
		kgo.ClientID("sluice-verify"), kgo.ProduceRequestTimeout(5 * time.Second), kgo.RequestTimeoutOverhead(requestMax),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return min(time.Duration(tries)*retryEvery, time.Second) }),
	}, r.client.Options)
	client, err := kafkaclient.Dial(stop, r.client.Servers, clientOptions...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	t := &topic{client: client, name: r.topic}
	initial, retention, err := r.prepare(stop, t)
	if err != nil {
		return nil, err
	}
	w, err := newWriter(r.options, len(initial.partitions), clientOptions)
	if err != nil {
		return nil, err
	}
	r.progress.Say("writing %s records/s for %v to topic %s (%s, %s)", humanize.Comma(int64(r.rate)), r.duration(), r.topic,
		plural.Count(len(initial.partitions), "partition"), plural.Count(initial.replicas, "replica"))
	defer context.AfterFunc(stop, func() { r.progress.Say("interrupted: verifying what was written; Ctrl-C again quits") })()
	watch := newWatcher(t, initial, w.acknowledgedEnd, r.grace)
	r.write(ctx, stop, w, watch)
	interrupted := stop.Err() != nil
	written := w.close()

	read := newReader(watch, written, r.timeout)
	if written.Acknowledged > 0 {
		r.progress.Show(read.status)
		read.all(ctx)
	}
	if slices.ContainsFunc(read.partitions, func(p cursor) bool { return len(p.deleted) > 0 }) {
		retention = retention.tightest(t.retention(ctx)) // it may have been altered during the run
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	res := newResult(read, retention)
	res.Interrupted = interrupted
	return res, nil
}

// write runs the writer beside the watcher, and waits for the last acknowledgements.
func (r *run) write(ctx, stop context.Context, w *writer, watch *watcher) {
	// There is no point in writing to a topic that is gone.
	present, gone := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		defer gone()
		for !watch.replaced && backoff.Sleep(present, watchEvery) {
			watch.poll(present)
		}
	})
	defer watching.Wait()
	defer gone()

	r.progress.Show(w.status)
	writing, cancel := context.WithCancel(present)
	defer cancel()
	defer context.AfterFunc(stop, cancel)()
	w.send(writing)

	flushing, giveUp := context.WithTimeout(present, r.timeout)
	defer giveUp()
	defer context.AfterFunc(stop, func() {
		backoff.Sleep(flushing, interruptedFlushMax)
		giveUp()
	})()
	w.flush(flushing)
}

func records(n int64) string { return plural.WithCommas(n, "record") }

// Package demo runs a pipeline from a log file to a consumer group, kills parts of it,
// and verifies that every line arrived once.
package demo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies/examples"
)

// demoAgent is the agent's name in the example.
const demoAgent = "shop"

// Flags are the flags of sluice demo.
type Flags struct {
	Nodes, Hosts, Rate int
	Seconds, KillEvery float64
	Keep               bool
	HTTP, Kafka        string
	Version            string // of the binary
}

// demo is a running demonstration.
type demo struct {
	f       *Flags
	out     *screen
	dir     string
	daemon  *daemon.Daemon
	cluster *demoCluster // nil: the process serves the topic, too
	hosts   demoHosts
	load    *appLog
	began   time.Time
	kills   int
	back    int          // kills of which the killed actor or node has come back
	backs   atomic.Int64 // of nodes
	victims []string
	watched *victim
	topic   *shopTopic
	last    counts   // of the previous status line
	lines   []counts // of the last seconds
}

// counts are what a rate is made of.
type counts struct {
	at                       time.Time
	written, delivered, read int64
}

func Run(cmd *cobra.Command, f *Flags, form string) (err error) {
	dir, err := os.MkdirTemp("", "sluice-demo-")
	if err != nil {
		return err
	}
	var v verdict
	defer func() {
		if !f.Keep && v.Dir == "" {
			_ = os.RemoveAll(dir)
		}
	}()
	// With JSON the verdict is the data, and what is seen on the way goes to standard error.
	show := cmd.OutOrStdout()
	if form == "json" {
		show = cmd.ErrOrStderr()
	}
	out, restore := newScreen(show, os.Stdin)
	defer restore()
	d := &demo{f: f, out: out, dir: dir}
	defer d.hosts.end()
	if err := d.start(cmd); err != nil {
		if d.cluster != nil {
			err = errors.Join(err, d.cluster.end())
		}
		return err
	}
	runErr := d.run(cmd.Context())
	v, err = d.finish()
	out.line("")
	if err := errors.Join(runErr, err); err != nil {
		return err
	}
	restore()
	if form == "json" {
		err = cli.WriteJSON(cmd.OutOrStdout(), v)
	} else {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), v)
		err = unlessUnread(err)
	}
	if err == nil && !v.Good {
		return &cli.ExitError{Code: cli.ExitFailed, Err: nil}
	}
	return err
}

func (d *demo) start(cmd *cobra.Command) error {
	if err := os.Mkdir(filepath.Join(d.dir, "state"), 0o700); err != nil {
		return err
	}
	conf := filepath.Join(d.dir, "flume.conf")
	if err := os.WriteFile(conf, []byte(examples.Shop), 0o600); err != nil {
		return err
	}
	flags := map[string]string{
		"node": "demo", "data": filepath.Join(d.dir, "state", "store"), "http": d.f.HTTP, "kafka": d.f.Kafka, "allow-chaos": "true", "store-min-free": "0",
		"auto-create-topics": "true",
	}
	if d.f.Hosts > 0 {
		flags["fleet"] = "127.0.0.1:0"
	}
	d.began = time.Now()
	if d.f.Nodes > 1 {
		var err error
		if d.cluster, err = startCluster(cmd.Context(), d.dir, d.f.Nodes); err != nil {
			return err
		}
		flags["kafka"] = ""
		maps.Copy(flags, d.cluster.joinFlags())
	}
	cfg, _, err := config.Read(config.Input{Flags: flags})
	if err != nil {
		return err
	}
	// This process joins the cluster but takes no replicas: its console shows the agent
	// and the topic together, and outlives every kill.
	cfg.Cluster.ControllerOnly = d.cluster != nil
	log, err := os.Create(filepath.Join(d.dir, "sluice.log"))
	if err != nil {
		return err
	}
	d.daemon, err = daemon.Start(cmd.Context(), daemon.Options{
		Config: cfg, Version: d.f.Version, Log: cli.NewLogger(log, "info"), Standalone: true, Ephemeral: d.f.Hosts == 0, PollInterval: -1,
	})
	if err != nil {
		return err
	}
	seeds := []string{d.daemon.Node().KafkaAddr()}
	if d.cluster != nil {
		seeds = d.cluster.seeds()
	}
	def, err := deploy.ReadDefinition(deploy.Definition{Name: "demo", Agent: demoAgent,
		Properties: map[string]string{"demo.dir": d.dir, "demo.kafka": strings.Join(seeds, ",")}}, conf)
	if err != nil {
		return d.abort(err)
	}
	if d.topic, err = openTopic(cmd.Context(), seeds, demoReplicas(d.f.Nodes)); err != nil {
		return d.abort(err)
	}
	if err := d.hosts.start(cmd.Context(), d); err != nil {
		return d.abort(err)
	}
	if d.load, err = startLoad(append([]string{filepath.Join(d.dir, "app.log")}, d.hosts.logs...), d.f.Rate); err != nil {
		return d.abort(err)
	}
	if _, _, err := d.daemon.Deployments().Deploy(cmd.Context(), def, deploy.FromFiles); err != nil {
		return d.abort(err)
	}
	d.head()
	return nil
}

// abort stops the node because of err.
func (d *demo) abort(err error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return errors.Join(err, d.daemon.Stop(ctx))
}

func (d *demo) head() {
	end := "deleted at the end; keep it with --keep"
	if d.f.Keep {
		end = "kept"
	}
	d.out.line("sluice %s  demo in %s (%s)", d.f.Version, d.dir, end)
	d.out.line("  agent shop (flume.conf, unchanged)  tail app.log -> file channel (fsync) -> Kafka sink -> topic %s", demoTopic)
	d.out.line("  topic %s                        %d partitions   group %s: %d consumers   all up in %d ms",
		demoTopic, demoPartitions, demoGroup, demoConsumers, time.Since(d.began).Milliseconds())
	if d.cluster != nil {
		for _, n := range d.cluster.nodes {
			d.out.line("  node %s                             Kafka API %s   sluice cluster info --server http://%s", n.Name, n.Kafka, n.HTTP)
		}
		d.out.line("  each partition on %d nodes           sluice topic consume %s --offset -5 --bootstrap-server %s",
			demoReplicas(d.f.Nodes), demoTopic, d.topic.seeds[0])
	} else {
		d.out.line("  Kafka API                           %s   sluice topic consume %s --offset -5 --bootstrap-server %s",
			d.topic.seeds[0], demoTopic, d.topic.seeds[0])
	}
	if d.f.Hosts > 0 {
		d.out.line("  %s (sluice agent --join) tail their own logs into the topic    sluice fleet list --server %s", plural.Count(d.f.Hosts, "edge host"), d.daemon.Status().Dir)
	}
	if a := d.daemon.Status().Addresses["http"]; a != "" {
		d.out.line("  API and metrics                     http://%s/metrics   sluice top --server http://%s", a, a)
		d.out.line("  console                             http://%s/   <- open this", a)
	}
	if d.out.keys != nil {
		d.out.line("  try:  k = kill a %s   q = quit and verify every line", d.victim())
	}
	d.out.line("")
}

// run shows the status once a second until it is time to end.
func (d *demo) run(ctx context.Context) error {
	stop := make(chan os.Signal, 2)
	signal.Notify(stop, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(stop)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	look := time.NewTicker(50 * time.Millisecond)
	defer look.Stop()
	end, kill := every(d.f.Seconds), every(d.f.KillEvery)
	d.last = d.counts()
	for d.out.err == nil {
		select {
		case line := <-d.news():
			d.out.line("  %s", line)
		case <-end:
			return nil
		case <-stop:
			return nil
		case err := <-d.load.ended:
			d.load.ended <- err
			return err
		case <-kill:
			d.kill(backAfter)
		case <-look.C:
			d.lookForVictim()
		case <-tick.C:
			d.status()
		case key := <-d.out.keys:
			switch key {
			case 'k':
				d.kill(backAfterKey)
			case 'q', 3: // 3 is Ctrl-C, while keys are read one by one
				return nil
			}
		}
	}
	return unlessUnread(d.out.err)
}

// unlessUnread is err, or nil where whoever read what the demo shows has seen enough.
func unlessUnread(err error) error {
	if errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
}

// victim is what k kills.
func (d *demo) victim() string {
	if d.f.Hosts > 0 {
		return "host (kill -9), then something else"
	}
	if d.cluster != nil {
		return "node (kill -9)"
	}
	return "component"
}

// news are the lines about nodes that were killed; nil with one node.
func (d *demo) news() <-chan string {
	if d.cluster != nil {
		return d.cluster.news
	}
	return nil
}

// every fires every so many seconds, or never when there are none.
func every(seconds float64) <-chan time.Time {
	if seconds == 0 {
		return nil
	}
	return time.Tick(max(time.Duration(seconds*float64(time.Second)), time.Millisecond))
}

func (d *demo) counts() counts {
	c := counts{at: time.Now(), written: d.load.written.Load()}
	for _, a := range d.daemon.Node().Reporter.Status().Agents {
		c.delivered += a.Ledger.Delivered
	}
	c.read, _, _ = d.topic.figures(0)
	if d.f.Hosts > 0 { // their counters start again after a kill
		ctx, cancel := context.WithTimeout(context.Background(), time.Second/2)
		defer cancel()
		stored, _ := d.topic.stored(ctx) // it fails while a node is away
		c.delivered = max(stored, c.read, d.last.delivered)
	}
	return c
}

// overdueAfter is after how long a line that is in no partition yet counts as lost:
// longer than an actor or node takes to come back.
const overdueAfter = 10 * time.Second

// overdue is how many lines were written that long ago.
func (d *demo) overdue(now counts) (written int64) {
	d.lines = append(d.lines, now)
	for len(d.lines) > 1 && now.at.Sub(d.lines[1].at) >= overdueAfter {
		d.lines = d.lines[1:]
	}
	if now.at.Sub(d.lines[0].at) >= overdueAfter {
		written = d.lines[0].written
	}
	return written
}

func (d *demo) status() {
	now := d.counts()
	secs := now.at.Sub(d.last.at).Seconds()
	rate := func(now, before int64) float64 { return float64(now-before) / secs }
	in, stored, read := rate(now.written, d.last.written), rate(now.delivered, d.last.delivered), rate(now.read, d.last.read)
	d.last = now
	l := d.daemon.Node().Reporter.Status().Ledger
	l.Add(d.hosts.view().Ledger)
	_, lost, duplicates := d.topic.figures(int(d.overdue(now)))
	d.out.redraw(
		field{fmt.Sprintf("in %.0f/s", in), 3}, field{fmt.Sprintf("in channel %d", l.Held), 4},
		field{fmt.Sprintf("stored %.0f/s", stored), 2}, field{fmt.Sprintf("read %.0f/s", read), 3},
		field{fmt.Sprintf("lag %d", max(now.delivered-now.read, 0)), 1},
		field{fmt.Sprintf("lost %d", lost), 6}, field{fmt.Sprintf("duplicates %d", duplicates), 5},
		field{fmt.Sprintf("kills %d", d.kills), 4})
}

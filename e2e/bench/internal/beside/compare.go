package beside

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// self starts this program again, also through nsenter.
var self = fmt.Sprintf("/proc/%d/exe", os.Getpid())

// comparison runs rows, and keeps a warm server for as long as the next row can use it.
type comparison struct {
	launcher
	running  map[serverKind]*server
	results  *json.Encoder
	began    time.Time
	position string // such as "row d (2 of 5)"
}

// compare goes on after a row that fails.
func compare(ctx context.Context, s settings, dir string, rows []row) error {
	file, err := os.Create(filepath.Join(dir, runsFile))
	if err != nil {
		return err
	}
	c := &comparison{launcher: launcher{s, dir}, running: map[serverKind]*server{}, results: json.NewEncoder(file), began: time.Now()}
	var errs []error
	for i, r := range rows {
		c.position = fmt.Sprintf("row %s (%d of %d)", r.name, i+1, len(rows))
		c.progress("%s", r.title())
		if err := c.row(ctx, r); err != nil {
			c.progress("failed: %v", err)
			errs = append(errs, fmt.Errorf("row %s: %w", r.name, err), c.stopExcept())
		}
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(append(errs, c.stopExcept(), os.RemoveAll(c.dataDir()), file.Close())...)
}

func (c *comparison) progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "[%4.0f s] %s: %s\n", time.Since(c.began).Seconds(), c.position, fmt.Sprintf(format, args...))
}

func (c *comparison) stopExcept(keep ...serverKind) error {
	var errs []error
	for kind, s := range c.running {
		if !slices.Contains(keep, kind) {
			errs = append(errs, s.stop())
			delete(c.running, kind)
		}
	}
	return errors.Join(errs...)
}

func (c *comparison) row(ctx context.Context, r row) error {
	if r.isAgent() {
		return c.agents(ctx, r)
	}
	pair := []serverKind{
		{product: r.peer, nodes: r.nodes, tls: r.tls, secured: r.secured, shaped: r.shaped, sync: r.peer != kafkaName && r.durability == bothSync}, // Kafka's is a topic's setting
		{product: sluiceName, nodes: r.nodes, tls: r.tls, secured: r.secured, shaped: r.shaped, sync: r.durability != neitherSyncs, flags: r.flags},
	}
	if r.load.Fresh {
		return errors.Join(c.stopExcept(), c.fresh(ctx, r, pair))
	}
	if err := c.stopExcept(pair...); err != nil {
		return err
	}
	for _, kind := range pair {
		if err := c.warmed(ctx, kind); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
	}
	if r.aged {
		for _, kind := range pair {
			if err := c.age(ctx, c.running[kind], r.load.Partitions); err != nil {
				return fmt.Errorf("%s: %w", kind, err)
			}
		}
	}
	first := 0 // a short round that does not count
	if c.warm == 0 {
		first = 1
	}
	for round := first; round <= c.rounds; round++ {
		for _, kind := range pair {
			w := r.load
			w.SyncEachBatch = kind.product == kafkaName && r.durability == bothSync
			if round == 0 {
				w.Span = 1500 * time.Millisecond
			}
			if round < c.rounds { // a server that was idle starts its next round cold
				w.Idle = 0
			}
			if err := c.record(r, round, c.running[kind], w); err != nil {
				return err
			}
		}
	}
	if r.load.KeepTopic { // the topic would weigh on later rows
		return c.stopExcept()
	}
	return nil
}

// age fills the topic that the rounds share with tiny batches.
func (c *comparison) age(ctx context.Context, s *server, partitions int) error {
	for stored := 0; stored < c.aged; {
		w := workload{Mode: modeFill, Partitions: partitions, Records: min(fillStep, c.aged-stored), KeepTopic: true}
		if _, err := c.measure(s, w); err != nil {
			return err
		}
		stored += w.Records
		c.progress("%s holds %d of %d batches", s, stored, c.aged)
	}
	return awaitQuiet(ctx, s.pids, c.quiet)
}

// fresh starts a server in an empty directory for each run.
func (c *comparison) fresh(ctx context.Context, r row, pair []serverKind) error {
	for round := 1; round <= c.rounds; round++ {
		for _, kind := range pair {
			s, err := c.start(ctx, kind)
			if err != nil {
				return fmt.Errorf("%s: %w", kind, err)
			}
			c.running[kind] = s
			if err := errors.Join(c.record(r, round, s, r.load), c.stopExcept()); err != nil {
				return err
			}
		}
	}
	return nil
}

// jitQuiet is the share of a JVM's CPU time below which its compilers count as done.
const jitQuiet = 0.05

// warmed starts a server unless it runs, and loads it until its JIT compiler is quiet. sluice has none, and gets one pass.
func (c *comparison) warmed(ctx context.Context, kind serverKind) error {
	if c.running[kind] != nil {
		return nil
	}
	s, err := c.start(ctx, kind)
	if err != nil {
		return err
	}
	c.running[kind] = s
	m, err := c.measure(s, workload{Mode: modeReady, Partitions: 1, Fresh: true})
	if err != nil {
		return err
	}
	limit := c.warm * time.Duration(min(kind.nodes, 2))
	for began, jit := time.Now(), 1.0; jit >= jitQuiet && time.Since(began) < limit; {
		for _, w := range c.warmUp() {
			if m, err = c.measure(s, w); err != nil {
				return fmt.Errorf("warm-up: %w", err)
			}
		}
		jit = m["jit_share"]
		c.progress("%s warmed for %.0f s, JIT at %.0f %% of its CPU", kind, time.Since(began).Seconds(), 100*jit)
	}
	return nil
}

func (c *comparison) record(r row, round int, s *server, w workload) error {
	m, err := c.measure(s, w)
	if err != nil {
		return fmt.Errorf("%s, round %d: %w", s, round, err)
	}
	return c.write(result{Row: r.name, Server: s.product, Round: round, Values: m})
}

func (c *comparison) write(r result) error {
	c.progress("round %d of %d, %-6s %s", r.Round, c.rounds, r.Server, r.Values.brief())
	return c.results.Encode(r)
}

// measure runs the client in a process of its own, so that no run inherits another's heap.
func (c *comparison) measure(s *server, w workload) (values, error) {
	j := job{workload: w, Product: s.product, Brokers: s.clients, Nodes: s.nodes, Keystore: s.keystore, Dir: s.dir, Started: s.started, Measured: s.pids}
	for _, other := range c.running {
		j.All = append(j.All, other.pids...)
	}
	j.Password, j.Java = s.password, c.jvm("-Xmx512M")
	input, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	var stderr bytes.Buffer
	command := []string{self, clientArg}
	if s.shaped {
		command = s.network.client.enter(command...)
	}
	cmd := exec.CommandContext(s.alive, command[0], command[1:]...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &stderr
	output, err := cmd.Output()
	if s.alive.Err() != nil {
		return nil, context.Cause(s.alive)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	var m values
	err = json.Unmarshal(output, &m)
	return m, err
}

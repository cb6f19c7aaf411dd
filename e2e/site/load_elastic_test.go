package site

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

// elasticAgent is for one role. Its records have no keys.
const elasticAgent = `  AGENT:
    placement: hosts pool=ROLE
    sources:
      SOURCE: {type: taildir, filegroups: {app: "LOGS/${host:name}/ROLE.log"}, batchSize: BATCH, channels: [CHANNEL]}
    channels:
      CHANNEL: {type: file}
    sinks:
      SINK: {type: kafka, channel: CHANNEL, kafka: {bootstrap.servers: "this-node:9092", topic: elastic}}
`

const (
	// elasticHosts is how many run between two rounds. One more runs during a round.
	elasticHosts = 3
	thinLink     = "128kbit"
	// burstLines of 600 bytes take 10 s over a thin link.
	burstLines = 260
)

// elastic is an autoscaled pool. During each rollout one of its hosts joins, one is relabelled, one
// gets a thin link and a backlog, and the one that got those last time leaves.
type elastic struct {
	site     *site
	token    string
	machines []elasticMachine // the free ones
	live     []*elasticHost   // the oldest first
	all      []*elasticHost
	rounds   int
	// renames counts those of the sinks, agents, channels and sources.
	renames [4]int
	// overlaps counts the rounds in which a rollout was running when the hosts began to change.
	overlaps int
}

type elasticMachine struct {
	number int
	enter  []string
}

// elasticHost is an ephemeral host, and the application that logs to the file of its role.
type elasticHost struct {
	pool    *elastic
	name    string
	machine elasticMachine
	process *harness.Node
	app     *loops

	mu      sync.Mutex
	role    string
	written int64
	// before is how many lines it wrote in its earlier roles.
	before int64
}

func startElastic(s *site) workload {
	e := &elastic{site: s, token: s.path("elastic.token")}
	s.cluster.must("acl", "allow", "elastic", "write", "--topic", "elastic")
	for i := range elasticHosts + 1 {
		e.machines = append(e.machines, elasticMachine{elasticMachines + i, s.cluster.machines.Add(elasticMachines + i)})
	}
	return workload{
		name:     "an autoscaled pool",
		routines: []routine{{change{"hosts come and go during a rollout", e.round}, 5 * time.Second}},
		drain:    e.drain,
		verify:   e.verify,
	}
}

// deploy gives the agents, sources, channels and sinks the names of e.renames.
func (e *elastic) deploy(version int, flags ...string) error {
	text := "version: 1\nagents:\n"
	for _, role := range []string{"blue", "green"} {
		name := func(what string, kind int) string { return fmt.Sprint(what, "-", e.renames[kind]) }
		text += strings.NewReplacer("ROLE", role, "LOGS", e.site.path("logs"), "BATCH", fmt.Sprint(100+version),
			"SOURCE", name("log", 3), "CHANNEL", name("disk", 2), "AGENT", name(role, 1), "SINK", name("out", 0)).Replace(elasticAgent)
	}
	return deploy(e.site, "elastic", text, flags...)
}

// open waits for the first round, which comes after an upgrade.
func (e *elastic) open() error {
	token, err := e.site.cluster.insist("fleet", "token", "create", "--ephemeral", "--ttl", "876000h", "--label", "pool=*", "--principal", "User:elastic")
	err = errors.Join(err, os.WriteFile(e.token, []byte(token), 0o600), e.deploy(0))
	for len(e.live) < elasticHosts && err == nil {
		err = e.join()
	}
	return err
}

func (e *elastic) round(rnd *rand.Rand) error {
	if e.rounds == 0 {
		if err := e.open(); err != nil {
			return err
		}
	}
	e.rounds++
	for kind := range e.renames {
		e.renames[kind] += rnd.IntN(2)
	}
	if err := eventually(e.site.ctx, e.allRead); err != nil {
		return err
	}
	deployed := make(chan error, 1)
	go func() { deployed <- e.deploy(e.rounds, "--rollout", "1,100%", "--soak", "3s", "--failure-budget", "2") }()
	err := eventually(e.site.ctx, func(ctx context.Context) error {
		view, err := e.site.cluster.anyNode().api.Fleet(ctx, admin.FleetQuery{Topology: "elastic"})
		switch {
		case len(view.Rollouts) > 0 && view.Rollouts[0].State == "running":
			e.overlaps++
		case len(deployed) == 0:
			return errors.Join(errors.New("no rollout runs"), err)
		}
		return nil
	})
	leaving, throttled, relabelled := e.live[0], e.live[1], e.live[2]
	steps := []func() error{e.join, leaving.leave, throttled.throttle, relabelled.relabel}
	failures := make([]error, len(steps))
	var all sync.WaitGroup
	for i, step := range steps {
		delay := time.Duration(rnd.IntN(4000)) * time.Millisecond
		all.Go(func() {
			backoff.Sleep(e.site.ctx, delay)
			failures[i] = step()
		})
	}
	all.Wait()
	e.live, e.machines = e.live[1:], append(e.machines, leaving.machine)
	return errors.Join(err, errors.Join(failures...), <-deployed)
}

// allRead checks that each host has begun to read the log of its role, which it then owes in full.
func (e *elastic) allRead(ctx context.Context) error {
	for _, h := range e.live {
		view, err := e.site.cluster.anyNode().api.Fleet(ctx, admin.FleetQuery{Name: h.name})
		if len(view.Hosts) == 0 || view.Hosts[0].Ledger.Received <= h.before {
			return errors.Join(fmt.Errorf("%s has not begun to read its log: %+v\n%s", h.name, view.Hosts, h.process.Messages()), err)
		}
	}
	return nil
}

func (e *elastic) join() error {
	h := &elasticHost{pool: e, name: fmt.Sprint("spot-e", len(e.all)), machine: e.machines[0], role: "blue", app: newLoops(e.site.writers.ctx)}
	e.machines, e.live, e.all = e.machines[1:], append(e.live, h), append(e.all, h)
	if err := os.MkdirAll(e.site.path("logs", h.name), 0o700); err != nil {
		return err
	}
	err := errors.Join(h.log(1, 0), h.start())
	h.app.every(writePause, func(int) { e.site.check("write a host's log", h.log(1, 0)) })
	return err
}

func (h *elasticHost) start() error {
	s := h.pool.site
	h.process = harness.Start(s.t, s.path(h.name+".stderr"), harness.Command(slices.Concat(h.machine.enter, runAs(s.current)), "agent", "--ready-json",
		"--host-name", h.name, "--label", "pool="+h.role, "--join", strings.Join(s.cluster.addresses(fleetPort), ","), "--token-file", h.pool.token,
		"--data", s.path(h.name), "--allow-read", s.path("logs", h.name), "--drain", "80s"))
	if !h.process.IsReady() {
		return fmt.Errorf("%s does not start: %s", h.name, h.process.Messages())
	}
	return nil
}

// log appends numbered lines, each with so many bytes that hardly compress.
func (h *elasticHost) log(lines, noise int) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var text []byte
	for range lines {
		text = fmt.Append(text, h.name, " ", h.written, " ")
		for end := len(text) + noise; len(text) < end; {
			text = append(text, crand.Text()...)
		}
		text = append(text, '\n')
		h.written++
	}
	file, err := os.OpenFile(h.pool.site.path("logs", h.name, h.role+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	return errors.Join(err, file.Close())
}

func (h *elasticHost) throttle() error {
	return errors.Join(h.pool.site.cluster.machines.Throttle(h.machine.number, thinLink), h.log(burstLines, 600))
}

// relabel kills the host, so that it finds lines of its old role unread.
func (h *elasticHost) relabel() error {
	h.process.Kill()
	err := h.log(50, 0)
	h.mu.Lock()
	h.role, h.before = map[string]string{"blue": "green", "green": "blue"}[h.role], h.written
	h.mu.Unlock()
	return errors.Join(err, h.log(1, 0), h.start())
}

// leave is a scale-in: the application logs its last lines, and the agent gets SIGTERM at once.
func (h *elasticHost) leave() error {
	h.app.stop()
	err := errors.Join(h.log(burstLines/2, 600), h.process.Cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-h.process.Exited:
	case <-time.After(patience):
		return fmt.Errorf("%s does not stop:\n%s", h.name, h.process.Messages())
	}
	if code := h.process.ExitCode(); code != 0 {
		err = errors.Join(err, fmt.Errorf("%s has left with exit code %d:\n%s", h.name, code, h.process.Messages()))
	}
	return errors.Join(err, h.pool.site.cluster.machines.Throttle(h.machine.number, ""))
}

// drain scales the pool to nothing.
func (e *elastic) drain(ctx context.Context) error {
	failures := make([]error, len(e.live)+1)
	failures[len(e.live)] = eventually(ctx, e.allRead)
	var all sync.WaitGroup
	for i, h := range e.live {
		all.Go(func() { failures[i] = h.leave() })
	}
	all.Wait()
	e.site.note("  the pool has had %d hosts in %d rounds, %d of them during a rollout", len(e.all), e.rounds, e.overlaps)
	if e.overlaps == 0 {
		failures = append(failures, errors.New("no host has come or gone during a rollout"))
	}
	return errors.Join(failures...)
}

func (e *elastic) verify(ctx context.Context) error {
	records, err := readTopic(ctx, e.site.cluster, "elastic")
	if err != nil {
		return err
	}
	numbers := map[string][]int64{}
	for _, r := range records {
		fields := strings.Fields(string(r.Value))
		number, _ := strconv.ParseInt(fields[1], 10, 64)
		numbers[fields[0]] = append(numbers[fields[0]], number)
	}
	var reported int64 // a host that leaves during an outage says that the ledger lacks its lines
	for _, h := range e.all {
		if h.process.Said("cannot send this host's final report") == 0 {
			reported += h.written
		}
		slices.Sort(numbers[h.name]) // records without keys have no order
		err = errors.Join(err, sameSequence("lines of "+h.name, numbers[h.name], upTo(h.written)))
	}
	view, viewErr := e.site.cluster.anyNode().api.Fleet(ctx, admin.FleetQuery{})
	e.site.note("  the topic has %d lines of the pool, and the ledger %d", len(records), view.Topics["elastic"])
	if counted := view.Topics["elastic"]; counted < max(reported, 1) || counted > int64(len(records)) {
		err = errors.Join(err, viewErr, fmt.Errorf("the ledger has %d records of hosts that have left; they reported %d, and the topic has %d", counted, reported, len(records)))
	}
	return err
}

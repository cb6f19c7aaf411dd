package site

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

const edgeTopology = `version: 1
agents:
  web:
    placement: hosts role=web
    sources:
      log:
        type: taildir
        filegroups: {app: "%s/${host:name}/app[.]log[.0-9]*"}
        headers: {app: {key: "${host:name}"}}
        batchSize: %d
        channels: [disk]%s
    channels:
      disk: {type: file}
    sinks:
      out: {type: kafka, channel: disk, kafka: {bootstrap.servers: "this-node:9092", topic: lines}}
`

// linesPerFile is after how many lines a host's log is rotated.
const linesPerFile = 30

// fleet is edge hosts whose log lines go through a topic to a lake.
type fleet struct {
	site        *site
	hosts       []*host
	lake        *lake
	parsed      *parsed // nil if the site begins on the last release, which cannot parse
	deployments int
	// newest is the highest version that runNewest has seen.
	newest int
	// upgraded is since when no node runs the last release; zero if none did.
	upgraded time.Time
}

// host is an edge agent, and the application whose log it tails.
type host struct {
	site    *site
	name    string
	process *harness.Node
	binary  string // of process
	written atomic.Int64

	logging   sync.Mutex
	rotations int
}

func startFleet(s *site) workload {
	f := &fleet{site: s}
	s.fleet = f
	s.cluster.must("acl", "allow", "web", "write", "--topic", "lines")
	s.cluster.must("acl", "allow", "web", "write", "--topic", "parsed")
	s.must("deploy to the hosts", f.deploy(nil))
	f.lake = deployLake(s, "lines", "serializer: text", gzipStream)
	for _, name := range []string{"web-1", "web-2"} {
		h := &host{site: s, name: name}
		s.must("join a host", h.join(s.initial, "--label", "role=web", "--principal", "User:web"))
		s.writers.every(2*writePause, func(int) { s.check("write a host's log", h.log()) })
		f.hosts = append(f.hosts, h)
	}
	s.writers.every(20*time.Second, f.autoscale)
	w := workload{
		name:    "edge hosts",
		probes:  []*probe{f.lake.probe()},
		changes: []change{{"deploy to the hosts", f.deploy}, {"kill a host, and start it", f.killHost}, {"kill the fleet's actors on a host", f.killActors}, f.lake.change()},
		upgrade: f.upgrade,
		drain:   func(ctx context.Context) error { return eventually(ctx, f.verify) },
		verify:  f.verify,
	}
	if !s.layout.upgraded {
		f.parsed = startParsed(s, f.hosts[0])
		w.changes = append(w.changes, f.parsed.lake.change())
	}
	return w
}

func (f *fleet) deploy(*rand.Rand) error { return f.rollOut("--soak", "2s") }

func (f *fleet) rollOut(flags ...string) error {
	f.deployments++
	var more string
	if !f.site.layout.upgraded {
		more = fmt.Sprintf(parsedSource, f.site.path("logs"))
	}
	return deploy(f.site, "web", fmt.Sprintf(edgeTopology, f.site.path("logs"), 10+f.deployments, more), flags...)
}

// runNewest checks that each host runs the newest version, even if the active cluster has lost that.
func (f *fleet) runNewest(ctx context.Context) error {
	versions, err := f.site.active.anyNode().api.History(ctx, "web")
	for _, v := range versions {
		f.newest = max(f.newest, v.Version)
	}
	list, listErr := f.site.active.anyNode().api.Fleet(ctx, admin.FleetQuery{Selector: "role=web"})
	running := 0
	for _, h := range list.Hosts {
		if h.State == "connected" && len(h.Topologies) == 1 && h.Topologies[0].Version == f.newest {
			running++
		}
	}
	if running < len(f.hosts) {
		err = errors.Join(err, listErr, fmt.Errorf("want version %d on %+v", f.newest, list.Hosts))
	}
	return err
}

func (f *fleet) killHost(rnd *rand.Rand) error {
	h := pick(rnd, f.hosts...)
	h.process.Kill()
	backoff.Sleep(f.site.ctx, time.Duration(rnd.IntN(3000))*time.Millisecond)
	var err error
	if h.binary == f.site.current && rnd.IntN(4) > 0 { // the last release saves nothing of a log that it has not read
		f.site.note("  rotate and compress the unread logs of %s", h.name)
		for range 3 {
			err = errors.Join(err, h.log(), h.compressLogs())
		}
	}
	return errors.Join(err, h.start(f.site.current))
}

// killActors asks the host itself: an answer through the cluster would need the link that it kills.
func (f *fleet) killActors(rnd *rand.Rand) error {
	api, err := admin.NewClient(f.site.path(pick(rnd, f.hosts...).name))
	if err != nil {
		return err
	}
	ctx, cancel := f.site.deadline()
	defer cancel()
	tree, err := api.ActorTree(ctx)
	for _, a := range tree.Children {
		if strings.HasPrefix(a.Path, "fleet-") { // an earlier release has none
			f.site.note("  kill the actor %s", a.Path)
			err = errors.Join(err, api.KillActor(ctx, a.Path))
		}
	}
	return err
}

func (f *fleet) upgrade() {
	f.upgraded = time.Now()
	for _, h := range f.hosts {
		f.site.note("upgrade %s", h.name)
		h.process.Stop()
		f.site.must("upgrade a host", h.start(f.site.current))
	}
}

// autoscale has an ephemeral host join and vanish. During a fault it may not get that far.
func (f *fleet) autoscale(round int) {
	h := &host{site: f.site, name: fmt.Sprint("spot-", round)}
	if h.join(f.site.current, "--label", "role=spot", "--ephemeral") == nil {
		backoff.Sleep(f.site.writers.ctx, 2*time.Second)
		h.process.Kill()
	}
}

func (f *fleet) verify(ctx context.Context) error {
	records, err := readTopic(ctx, f.site.cluster, "lines")
	if err != nil {
		return err
	}
	var topic []string
	for _, r := range records {
		topic = append(topic, string(r.Value))
	}
	for _, h := range f.hosts {
		var files [][]int64
		for _, path := range f.lake.files() {
			files = append(files, h.numbersIn(f.lake.lines(path)))
		}
		want := upTo(h.written.Load())
		err = errors.Join(err,
			sameSequence("lines of "+h.name+" in the topic", h.numbersIn(topic), want),
			sameSequence("lines of "+h.name+" in the lake", joinFiles(files), want))
	}
	if f.parsed != nil {
		err = errors.Join(err, f.parsed.verify())
	}
	return errors.Join(err, f.lake.checkSize(f.upgraded))
}

// join starts the host for the first time, with a token of its own.
func (h *host) join(binary string, tokenFlags ...string) error {
	token, err := h.site.cluster.insist(append([]string{"fleet", "token", "create"}, tokenFlags...)...)
	err = errors.Join(err, os.WriteFile(h.site.path(h.name+".token"), []byte(token), 0o600), os.MkdirAll(h.site.path("logs", h.name), 0o700))
	if err != nil {
		return err
	}
	return h.start(binary)
}

func (h *host) start(binary string, moreAddresses ...string) error {
	s := h.site
	h.binary = binary
	h.process = harness.Start(s.t, s.path(h.name+".stderr"), harness.Command(runAs(binary), "agent", "--ready-json", "--allow-chaos", "--host-name", h.name,
		"--join", strings.Join(append(s.cluster.addresses(fleetPort), moreAddresses...), ","), "--token-file", s.path(h.name+".token"),
		"--data", s.path(h.name), "--allow-read", s.path("logs", h.name)))
	if !h.process.IsReady() {
		return fmt.Errorf("%s does not start: %s", h.name, h.process.Messages())
	}
	return nil
}

// log appends a numbered line.
func (h *host) log() error {
	h.logging.Lock()
	defer h.logging.Unlock()
	path, number := h.site.path("logs", h.name, "app.log"), h.written.Load()
	if number > 0 && number%linesPerFile == 0 {
		if err := h.rotate(path); err != nil {
			return err
		}
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, h.name, number)
	h.written.Add(1)
	return errors.Join(err, file.Close())
}

// rotate renames the log and creates the next. The caller holds logging.
func (h *host) rotate(path string) error {
	h.rotations++
	return errors.Join(os.Rename(path, fmt.Sprint(path, ".", h.rotations)), os.WriteFile(path, nil, 0o600))
}

// compressLogs rotates the log, and compresses all rotated ones to names that the source's pattern does not match.
func (h *host) compressLogs() error {
	h.logging.Lock()
	defer h.logging.Unlock()
	path := h.site.path("logs", h.name, "app.log")
	if err := h.rotate(path); err != nil {
		return err
	}
	// The next log begins with NULs, as under a writer without O_APPEND, so all have the same first KiB.
	if err := os.Truncate(path, 2000); err != nil {
		return err
	}
	rotated, err := filepath.Glob(path + ".*[0-9]")
	for _, old := range rotated {
		err = errors.Join(err, gzipFile(old))
	}
	return err
}

// gzipFile does what the gzip command does.
func gzipFile(path string) error {
	info, statErr := os.Stat(path)
	text, err := os.ReadFile(path)
	if err = errors.Join(err, statErr); err != nil {
		return err
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err = z.Write(text)
	if err = errors.Join(err, z.Close()); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(path+".gz", packed.Bytes(), 0o600), os.Chtimes(path+".gz", time.Time{}, info.ModTime()), os.Remove(path))
}

// numbersIn returns the numbers of this host's lines.
func (h *host) numbersIn(lines []string) (numbers []int64) {
	for _, line := range lines {
		if text, ok := strings.CutPrefix(line, h.name+" "); ok {
			number, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
			numbers = append(numbers, number)
		}
	}
	return numbers
}

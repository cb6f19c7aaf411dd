package cluster

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// composeFile is what matters of docker-compose.yml.
type composeFile struct {
	Services map[string]composeService `yaml:"services"`
	Volumes  map[string]any            `yaml:"volumes"`
}

type composeService struct {
	Image       string
	Build       string
	Hostname    string
	Command     []string
	Environment map[string]string
	Ports       []string
	Volumes     []composeMount
	Profiles    []string
	ReadOnly    bool     `yaml:"read_only"`
	CapDrop     []string `yaml:"cap_drop"`
}

// composeMount is a volume of a service, written as SOURCE:TARGET or in the long form.
type composeMount struct {
	Source, Target string
	Volume         struct{ Subpath string }
}

func (m *composeMount) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		m.Source, m.Target, _ = strings.Cut(n.Value, ":")
		return nil
	}
	type longForm composeMount
	return n.Decode((*longForm)(m))
}

// readCompose reads the file as compose does: with variables of the environment
// in place.
func readCompose(t *testing.T, name string, environ map[string]string) composeFile {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", name))
	if err != nil {
		t.Fatal(err)
	}
	replaced := regexp.MustCompile(`\$\{([A-Z_]+)-([^}]*)\}`).ReplaceAllStringFunc(string(text), func(v string) string {
		name, standard, _ := strings.Cut(v[2:len(v)-1], "-")
		if is, set := environ[name]; set {
			return is
		}
		return standard
	})
	var f composeFile
	if err := yaml.Unmarshal([]byte(replaced), &f); err != nil {
		t.Fatal(err)
	}
	return f
}

// nodes are the services that run the image of this repository, by name.
func (f composeFile) nodes() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.Services)), func(name string) bool {
		return f.Services[name].Build == "" || len(f.Services[name].Profiles) > 0
	})
}

// What compose publishes is reached from this machine only, and a container has
// no more rights than it needs.
func TestComposePublishesOnLoopbackOnly(t *testing.T) {
	for _, name := range []string{"docker-compose.yml", "docker-compose.secure.yml"} {
		t.Run(name, func(t *testing.T) { publishesOnLoopbackOnly(t, readCompose(t, name, nil)) })
	}
}

func TestComposeCreatesAClusterOnlyWithAllNodes(t *testing.T) {
	for _, name := range []string{"docker-compose.yml", "docker-compose.secure.yml"} {
		f := readCompose(t, name, nil)
		for _, node := range f.nodes() {
			if got, want := f.Services[node].Environment["SLUICE_BOOTSTRAP_EXPECT"], strconv.Itoa(len(f.nodes())); got != want {
				t.Errorf("%s: %s expects %q nodes, want %s", name, node, got, want)
			}
		}
	}
}

func publishesOnLoopbackOnly(t *testing.T, f composeFile) {
	if got := f.nodes(); !slices.Equal(got, []string{"n1", "n2", "n3"}) {
		t.Fatalf("nodes %v, want n1 n2 n3", got)
	}
	published := map[string]string{}
	for name, s := range f.Services {
		for _, p := range s.Ports {
			parts := strings.Split(p, ":")
			if len(parts) != 3 || parts[0] != "127.0.0.1" {
				t.Errorf("%s publishes %q, want 127.0.0.1:PORT:PORT", name, p)
				continue
			}
			if other, twice := published[parts[1]]; twice {
				t.Errorf("%s and %s both publish port %s", other, name, parts[1])
			}
			published[parts[1]] = name
		}
		if !s.ReadOnly || !slices.Contains(s.CapDrop, "ALL") {
			t.Errorf("%s can write to its root or has capabilities", name)
		}
		for _, v := range s.Volumes {
			if _, declared := f.Volumes[v.Source]; !declared {
				t.Errorf("%s uses volume %s, which is not declared", name, v.Source)
			}
		}
	}
	docker, err := os.ReadFile("../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"CGO_ENABLED=0", "chmod ug-s", "\nUSER 65532:65532\n", "\nVOLUME /var/lib/sluice\n", "\nENTRYPOINT [\"/usr/lib/sluice/entrypoint\"]\n"} {
		if !strings.Contains(string(docker), line) {
			t.Errorf("the Dockerfile has no %q", line)
		}
	}
}

// composed is what compose would run, as processes of this machine: every address
// of the file stands for one of its own here.
type composed struct {
	t     *testing.T
	file  composeFile
	dir   string
	addrs map[string]string // by service:port
	nodes map[string]*harness.Node
}

var hostPort = regexp.MustCompile(`\b([a-z0-9.]+):([0-9]{2,5})\b`)

// here writes text for this machine.
func (c *composed) here(service, text string) string {
	for _, m := range c.file.Services[service].Volumes {
		text = strings.ReplaceAll(text, m.Target, filepath.Join(c.dir, m.Source, m.Volume.Subpath))
	}
	return hostPort.ReplaceAllStringFunc(text, func(addr string) string {
		host, port, _ := net.SplitHostPort(addr)
		if host == "127.0.0.1" { // published: the port of a container
			for name, s := range c.file.Services {
				for _, p := range s.Ports {
					if parts := strings.Split(p, ":"); parts[1] == port {
						return c.at(name, parts[2])
					}
				}
			}
			c.t.Fatalf("%s: nothing is published at %s", service, addr)
		}
		if host == "0.0.0.0" {
			host = service
		}
		if _, there := c.file.Services[host]; !there {
			c.t.Fatalf("%s: there is no service %s for %s", service, host, addr)
		}
		return c.at(host, port)
	})
}

func (c *composed) at(service, port string) string {
	key := service + ":" + port
	if c.addrs[key] == "" {
		c.addrs[key] = harness.FreeAddr(c.t)
	}
	return c.addrs[key]
}

// process is the command line of a service, or of its health check, as it is here.
func (c *composed) process(service string, args []string) *exec.Cmd {
	var mapped []string
	for _, a := range args {
		mapped = append(mapped, c.here(service, a))
	}
	cmd := harness.Command(nil, mapped...)
	cmd.Env = os.Environ()
	for name, value := range c.file.Services[service].Environment {
		cmd.Env = append(cmd.Env, name+"="+c.here(service, value))
	}
	return cmd
}

func newComposed(t *testing.T, f composeFile, addrs map[string]string) *composed {
	return &composed{t: t, file: f, dir: harness.WorkDir(t), addrs: addrs, nodes: map[string]*harness.Node{}}
}

// run runs the nodes of the file and has a topic written and read through
// the addresses that clients outside and inside use.
func (c *composed) run(options ...kgo.Opt) {
	t, f := c.t, c.file
	options = append(options, kgo.MetadataMinAge(100*time.Millisecond))
	for _, name := range f.nodes() {
		args := append(slices.Clone(f.Services[name].Command), "--ready-json")
		c.nodes[name] = harness.Start(t, filepath.Join(c.dir, name+".stderr"), c.process(name, args))
	}
	for _, n := range c.nodes {
		n.MustBeReady()
	}
	for _, name := range f.nodes() {
		harness.Until(t, name+" is healthy", func() bool { return c.process(name, []string{"health", "--server", "/var/lib/sluice"}).Run() == nil })
	}
	ctx, cancel := context.WithTimeout(t.Context(), harness.StillMax)
	defer cancel()
	for _, way := range []struct{ name, port string }{{"inside", "9092"}, {"outside", "19092"}} {
		var seeds []string
		for _, name := range f.nodes() {
			seeds = append(seeds, c.at(name, way.port))
		}
		for _, seed := range seeds { // each of them alone leads to all
			client := harness.NewClient(t, append(options, kgo.SeedBrokers(seed))...)
			defer client.Close()
			meta, err := kadm.NewClient(client).Metadata(ctx)
			if err != nil {
				t.Fatalf("%s by %s: %v", way.name, seed, err)
			}
			var told []string
			for _, b := range meta.Brokers {
				told = append(told, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
			}
			if !slices.Equal(slices.Sorted(slices.Values(told)), slices.Sorted(slices.Values(seeds))) {
				t.Errorf("%s by %s: told of nodes at %v, want %v", way.name, seed, told, seeds)
			}
		}
		topic := "compose-" + way.name
		client := harness.NewClient(t, append(options, kgo.SeedBrokers(seeds...), kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic))...)
		defer client.Close()
		answer, err := kadm.NewClient(client).CreateTopic(ctx, 6, 3, nil, topic)
		if err != nil || answer.Err != nil {
			t.Fatalf("%s: create a topic with 3 replicas: %v %v", way.name, err, answer.Err)
		}
		for i := range 100 {
			if err := client.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i))).FirstErr(); err != nil {
				t.Fatalf("%s: produce: %v", way.name, err)
			}
		}
		for read := 0; read < 100; {
			fs := client.PollFetches(ctx)
			if err := fs.Err(); err != nil {
				t.Fatalf("%s: %d of 100 records read: %v", way.name, read, err)
			}
			read += fs.NumRecords()
		}
	}
	var stopping sync.WaitGroup
	for _, n := range c.nodes {
		stopping.Go(n.Stop)
	}
	stopping.Wait()
}

// The commands, environments and ports of the compose file, as child processes.
// packaging/test/compose.sh runs them in the image, with its health check.
func TestWhatComposeRunsIsACluster(t *testing.T) {
	tier.Long(t)
	newComposed(t, readCompose(t, "docker-compose.yml", nil), map[string]string{}).run()
}

func TestWhatTheSecuredComposeFileRunsIsACluster(t *testing.T) {
	tier.Full(t)
	c := newComposed(t, readCompose(t, "docker-compose.secure.yml", nil), map[string]string{})
	if out, err := c.process("init", c.file.Services["init"].Command).CombinedOutput(); err != nil {
		t.Fatalf("init: %v: %s", err, out)
	}
	for _, name := range c.file.nodes() { // their settings files hold addresses too
		path := c.here(name, "/etc/sluice/sluice.yaml")
		text, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, []byte(c.here(name, string(text))), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	c.run(harness.AsInitialAdmin(t, c.here("init", "/var/lib/sluice/secure"))...)
}

// The same with a NATS server outside, as the file's head says.
func TestWhatComposeRunsIsAClusterOverAnExternalNATSServer(t *testing.T) {
	tier.Slow(t)
	addr := natsServer(t)
	head, err := os.ReadFile("../../docker-compose.yml")
	if err != nil {
		t.Fatal(err)
	}
	environ := map[string]string{}
	for _, m := range regexp.MustCompile(`(SLUICE_[A-Z_]+)=(\S*)`).FindAllStringSubmatch(string(head), -1) {
		environ[m[1]] = m[2]
	}
	if environ["SLUICE_NATS_URL"] == "" || len(environ) != 3 {
		t.Fatalf("the head of the file says %v for a NATS server outside", environ)
	}
	f := readCompose(t, "docker-compose.yml", environ)
	if s, ok := f.Services["nats"]; !ok || !slices.Contains(s.Profiles, "nats") {
		t.Fatal("there is no service nats in a profile of its name")
	}
	newComposed(t, f, map[string]string{"nats:4222": addr}).run()
}

// natsServer runs a NATS server that is no part of any node.
func natsServer(t *testing.T) (addr string) {
	t.Helper()
	addr = harness.FreeAddr(t)
	host, port, _ := net.SplitHostPort(addr)
	number, _ := strconv.Atoi(port)
	s, err := server.NewServer(&server.Options{Host: host, Port: number, NoLog: true, NoSigs: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() {
		s.Shutdown()
		s.WaitForShutdown()
	})
	if !s.ReadyForConnections(harness.StillMax) {
		t.Fatal("the NATS server does not listen")
	}
	return addr
}

package harness

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/totals"
)

// LogAgent is one agent with its store, from the first start to the last count:
// a log is tailed through a channel into rolled files.
type LogAgent struct {
	T     *testing.T
	Rnd   *rand.Rand
	Dir   string
	sinks int
	Conf  string
	Feed  *Feed
	Kills int
	Began time.Time
	Wrap  []string // what the agent is run under

	Env    []string // more of it
	Binary string   // another one than the usual
}

// LogAgentSettings choose a LogAgent's configuration.
type LogAgentSettings struct {
	Channel string // its type
	Codec   string // its compression
	Sinks   int
	Rotates bool
	Batch   int // of the source; 0: any
	Roll    int // seconds; 0: any
}

func NewLogAgent(t *testing.T, rnd *rand.Rand, s LogAgentSettings) *LogAgent {
	t.Helper()
	return NewLogAgentIn(t, WorkDir(t), rnd, s)
}

func NewLogAgentIn(t *testing.T, dir string, rnd *rand.Rand, s LogAgentSettings) *LogAgent {
	t.Helper()
	l := &LogAgent{T: t, Rnd: rnd, Dir: dir, sinks: s.Sinks, Began: time.Now()}
	for _, d := range append([]string{l.in()}, l.Outs()...) {
		if err := os.MkdirAll(d, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	l.Conf = filepath.Join(dir, "flume.conf")
	text := l.flumeConf(s)
	WriteFile(t, l.Conf, text)
	l.Feed = &Feed{Dir: l.in(), Rnd: rand.New(rand.NewPCG(rnd.Uint64(), 1)), Rotates: s.Rotates}
	return l
}

func (l *LogAgent) in() string   { return filepath.Join(l.Dir, "in") }
func (l *LogAgent) Data() string { return filepath.Join(l.Dir, "data") }

func (l *LogAgent) Outs() (dirs []string) {
	for i := range l.sinks {
		dirs = append(dirs, filepath.Join(l.Dir, fmt.Sprintf("out%d", i+1)))
	}
	return dirs
}

func (l *LogAgent) flumeConf(s LogAgentSettings) string {
	var b strings.Builder
	pick := func(of ...int) int { return of[l.Rnd.IntN(len(of))] }
	set := func(key string, value any) { fmt.Fprintf(&b, "a1.%s = %v\n", key, value) }
	set("sources", "r1")
	set("channels", "c1")
	set("sources.r1.type", "TAILDIR")
	set("sources.r1.positionFile", filepath.Join(l.Dir, "positions.json"))
	set("sources.r1.filegroups", "f1")
	set("sources.r1.filegroups.f1", filepath.Join(l.in(), "app.*"))
	if s.Batch == 0 {
		s.Batch = pick(1, 10, 100, 1000)
	}
	set("sources.r1.batchSize", s.Batch)
	set("sources.r1.channels", "c1")
	set("channels.c1.type", s.Channel)
	if s.Codec != "" {
		set("channels.c1.compression", s.Codec)
	}
	set("channels.c1.capacity", 100_000)
	set("channels.c1.transactionCapacity", 1000)
	var sinks []string
	for i, out := range l.Outs() {
		name := fmt.Sprintf("k%d", i+1)
		sinks = append(sinks, name)
		set("sinks."+name+".type", "file_roll")
		set("sinks."+name+".sink.directory", out)
		roll := pick(0, 1, 30)
		if s.Roll > 0 {
			roll = s.Roll
		}
		set("sinks."+name+".sink.rollInterval", roll)
		set("sinks."+name+".sink.batchSize", pick(10, 100, 1000))
		set("sinks."+name+".channel", "c1")
	}
	set("sinks", strings.Join(sinks, " "))
	return b.String()
}

// Start starts the agent.
func (l *LogAgent) Start(more ...string) *Node {
	l.T.Helper()
	args := []string{"agent", "-n", "a1", "-f", l.Conf, "--data", l.Data(), "--http", "127.0.0.1:0", "--ready-json"}
	c := Command(l.Wrap, append(args, more...)...)
	if l.Binary != "" {
		c.Path, c.Args[0] = l.Binary, l.Binary
	}
	c.Env = append(os.Environ(), l.Env...)
	return Start(l.T, filepath.Join(l.Dir, "stderr"), c)
}

// Configure adds lines to the configuration.
func (l *LogAgent) Configure(lines ...string) {
	l.T.Helper()
	text, err := os.ReadFile(l.Conf)
	if err != nil {
		l.T.Fatal(err)
	}
	WriteFile(l.T, l.Conf, string(text)+strings.Join(lines, "\n")+"\n")
}

// RunAndKill starts the agent and kills it at a random moment: one in four
// times perhaps while it starts, else some time after.
func (l *LogAgent) RunAndKill() {
	l.T.Helper()
	n := l.Start()
	if l.Rnd.IntN(4) > 0 {
		n.MustBeReady()
	}
	time.Sleep(time.Duration(50+l.Rnd.IntN(750)) * time.Millisecond)
	select {
	case <-n.Exited:
		l.T.Fatalf("the agent ended by itself: %v\n%s", n.Err, n.Messages())
	default:
	}
	n.Kill()
	l.Kills++
}

// Finish delivers what is left, stops the agent in order and counts.
func (l *LogAgent) Finish(n *Node) Verdict {
	l.T.Helper()
	n.MustBeReady()
	l.Await(n)
	n.Stop()
	return CheckOutput(l.T, l.Feed.Next, l.Outs()...)
}

// Await waits until as many bytes have come out as went in.
func (l *LogAgent) Await(n *Node) {
	l.T.Helper()
	l.awaitOutput(n, func(int64) bool { return l.IsOut() })
}

// IsOut says that every line is in the output. The size alone does not tell: a
// file may still have a tail from before a kill, which the sink is about to truncate.
func (l *LogAgent) IsOut() bool {
	return BytesIn(l.Outs()...) >= l.Feed.Bytes && len(CheckOutput(l.T, l.Feed.Next, l.Outs()...).Lost) == 0
}

// awaitOutput waits until enough has come out.
func (l *LogAgent) awaitOutput(n *Node, enough func(sum int64) bool) {
	l.T.Helper()
	last, since := int64(-1), time.Now()
	for {
		sum := BytesIn(l.Outs()...)
		if enough(sum) {
			return
		}
		if sum != last {
			last, since = sum, time.Now()
		}
		if time.Since(since) > StillMax {
			l.T.Fatalf("%d bytes went in, %d came out, and nothing more for %v\nreadyz: %s\n%s\n%s",
				l.Feed.Bytes, sum, StillMax, n.Get("/readyz?verbose"), CheckOutput(l.T, l.Feed.Next, l.Outs()...), n.Messages())
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// MustBeWhole fails the test unless every line came once.
func (l *LogAgent) MustBeWhole(v Verdict) {
	l.T.Helper()
	l.T.Logf("%d kills in %v: %v", l.Kills, time.Since(l.Began).Round(time.Millisecond), v)
	totals.Records(v.Sent, len(v.Lost))
	if !v.Clean() {
		l.T.Errorf("%v\n%s", v, LastLines(filepath.Join(l.Dir, "stderr"), 60))
	}
}

// Replace gives a component, such as "sinks.k1", other properties.
func (l *LogAgent) Replace(component string, properties ...string) {
	l.T.Helper()
	text, err := os.ReadFile(l.Conf)
	if err != nil {
		l.T.Fatal(err)
	}
	var b strings.Builder
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "a1."+component+".") {
			b.WriteString(line)
		}
	}
	for _, p := range properties {
		fmt.Fprintf(&b, "a1.%s.%s\n", component, p)
	}
	WriteFile(l.T, l.Conf, b.String())
}

const TailConf = `a.sources = r
a.channels = SINKS
a.sinks = SINKS
a.sources.r.type = TAILDIR
a.sources.r.filegroups = f
a.sources.r.filegroups.f = DIR/in
a.sources.r.positionFile = DIR/position.json
a.sources.r.channels = SINKS
`

// Put writes lines in some bursts.
func (l *LogAgent) Put(lines int) {
	l.T.Helper()
	for ; lines > 0; lines -= 50 {
		if err := l.Feed.Lines(min(50, lines)); err != nil {
			l.T.Fatal(err)
		}
	}
}

package agent_test

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// reasonOf is why the component called name is not working, or "".
func reasonOf(g *agent.Agent, name string) string {
	for _, p := range componentsOf(g.Report.Status()) {
		if p.Name == name && p.State != agent.Running && p.State != agent.Done {
			return string(p.State) + ": " + p.Reason
		}
	}
	return ""
}

// run starts walkBase with more, whose source makes no events unless more says so.
func (w *walk) run(more string) *agent.Agent {
	w.t.Helper()
	conf := map[string]string{}
	setAll(conf, "", walkBase+" sources.r.type=exec sources.r.command=sleep,1000")
	setAll(conf, "", more)
	a := w.validated(conf)
	if a == nil {
		w.t.Fatalf("%s does not validate", more)
	}
	g, err := w.start(a)
	if err != nil {
		w.t.Fatal(err)
	}
	return g
}

// closedPort is one that was free a moment ago.
func closedPort(t *testing.T) string {
	ln := listen(t)
	defer func() { _ = ln.Close() }()
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	return port
}

func TestAComponentThatCannotWorkSaysSoFromItsStart(t *testing.T) {
	tier.Long(t)
	w := newWalk(t)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ component, conf, want string }{
		{"r", "@type=netcat @bind=127.0.0.1 @port=PORT", "in use"},
		{"r", "@type=http @bind=127.0.0.1 @port=PORT", "in use"},
		{"r", "@type=multiport_syslogtcp @host=127.0.0.1 @ports=0,PORT", "in use"},
		{"r", "@type=spooldir @spoolDir=DIR/no", "does not exist"},
		{"r", "@type=taildir @filegroups=g @filegroups.g=DIR/no/a @positionFile=DIR/p", "does not exist"},
		{"r", "@command=DIR/no", "no such file"},
		{"r", "@command=DIR/no @restart=true", "no such file"},
		{"k", "@type=file_roll @sink.directory=DIR/no", "does not exist"},
		{"k", "@type=hdfs @hdfs.path=file://" + file + "/below", "not a directory"},
		{"k", "@type=avro @hostname=127.0.0.1 @port=" + closedPort(t), "connect"},
		{"k", "@type=thrift @hostname=127.0.0.1 @port=" + closedPort(t), "connect"},
	} {
		g := w.run(strings.ReplaceAll(c.conf, "@", map[string]string{"r": "sources.r.", "k": "sinks.k."}[c.component]))
		if got := reasonOf(g, c.component); !strings.Contains(got, c.want) {
			t.Errorf("%s: its state is %q, want a reason with %q", c.conf, got, c.want)
		}
		w.stop(g)
	}
}

func TestACommandThatFailsIsNotReady(t *testing.T) {
	tier.Long(t)
	w := newWalk(t)
	for _, restart := range []string{"false", "true"} {
		g := w.run("sources.r.shell=sh,-c sources.r.command=DIR/no sources.r.restart=" + restart)
		w.node.Until("the shell's failure shows", func() bool { return strings.Contains(reasonOf(g, "r"), "exit status 127") })
		w.stop(g)
	}
}

func TestReadinessFollowsADirectoryThatGoesAndComesBack(t *testing.T) {
	tier.Long(t)
	w := newWalk(t)
	for _, c := range []struct{ component, conf string }{
		{"r", "sources.r.type=taildir sources.r.filegroups=g sources.r.filegroups.g=THERE/a sources.r.positionFile=DIR/p sources.r.maxBackoffSleep=10"},
		{"r", "sources.r.type=spooldir sources.r.spoolDir=THERE sources.r.pollDelay=10"},
		{"k", "sinks.k.type=file_roll sinks.k.sink.directory=THERE"},
	} {
		dir := filepath.Join(t.TempDir(), "d")
		mkdir(t, dir)
		g := w.run(strings.ReplaceAll(c.conf, "THERE", dir))
		if got := reasonOf(g, c.component); got != "" {
			t.Errorf("%s: with its directory it is %s", c.conf, got)
		}
		if err := os.Rename(dir, dir+".away"); err != nil {
			t.Fatal(err)
		}
		w.node.Until(c.conf+" misses its directory", func() bool { return strings.Contains(reasonOf(g, c.component), "does not exist") })
		if err := os.Rename(dir+".away", dir); err != nil {
			t.Fatal(err)
		}
		w.node.Until(c.conf+" works again", func() bool { return reasonOf(g, c.component) == "" })
		w.stop(g)
	}
}

package connectors

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// kerberosFlumeConf is a file as Flume runs it. The sink's other properties follow.
const kerberosFlumeConf = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = TAILDIR
a.sources.r.filegroups = g
a.sources.r.filegroups.g = $dir/app.log
a.sources.r.positionFile = $dir/positions.json
a.sources.r.channels = c
a.channels.c.type = file
a.sinks.k.type = hdfs
a.sinks.k.channel = c
a.sinks.k.hdfs.fileType = DataStream
a.sinks.k.hdfs.rollInterval = 0
a.sinks.k.hdfs.rollSize = 0
a.sinks.k.hdfs.rollCount = 700
a.sinks.k.hdfs.batchSize = 500
`

// secureHDFS is the peer hdfs-secure, and what its agents have written below root.
type secureHDFS struct {
	*peers.HDFS
	root   string
	lines  []string
	owners map[string]string // by directory
}

// secureAgent tails a file into its own directory of a secureHDFS.
type secureAgent struct {
	*harness.Node
	h         *secureHDFS
	name, dir string
	env, args []string
	logged    int
}

// writeHadoopXML takes settings as KEY=VALUE.
func writeHadoopXML(t *testing.T, path string, settings ...string) {
	t.Helper()
	text := "<configuration>\n"
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		text += "<property><name>" + key + "</name><value>" + value + "</value></property>\n"
	}
	harness.WriteFile(t, path, text+"</configuration>\n")
}

func addUserWithStaleKeytab(t *testing.T, kdc *peers.Peer, user string) {
	t.Helper()
	kdc.KAdmin(t, "addprinc", "-randkey", "+requires_preauth", user)
	kdc.KAdmin(t, "ktadd", "-k", kdc.Keytab(user), user)
	kdc.KAdmin(t, "cpw", "-randkey", user)
}

// agent prepares an agent whose files will belong to owner. store is the start of
// hdfs.path; without it the path is in fs.defaultFS.
func (h *secureHDFS) agent(t *testing.T, store, owner string, properties ...string) *secureAgent {
	a := &secureAgent{h: h, name: fmt.Sprint("agent", len(h.owners)), dir: harness.WorkDir(t)}
	h.owners[a.name] = owner
	a.env = []string{"HOME=" + a.dir, "HADOOP_CONF_DIR=" + a.dir, "KRB5_CONFIG=" + h.Values["krb5conf"], "KRB5CCNAME=" + a.dir + "/cache", "JAVA_OPTS=", "JAVA_TOOL_OPTIONS="}
	text := strings.ReplaceAll(kerberosFlumeConf, "$dir", a.dir)
	for _, property := range append(properties, "path = "+store+path.Join(h.root, a.name)) {
		text += "a.sinks.k.hdfs." + property + "\n"
	}
	harness.WriteFile(t, filepath.Join(a.dir, "flume.conf"), text)
	a.configure(t)
	return a
}

// configure writes Hadoop's XML; a KEY=VALUE of settings overrides the defaults.
func (a *secureAgent) configure(t *testing.T, settings ...string) {
	writeHadoopXML(t, filepath.Join(a.dir, "core-site.xml"), append([]string{"fs.defaultFS=" + a.h.URL, "dfs.replication=1", "hadoop.security.authentication=kerberos",
		"dfs.namenode.kerberos.principal=hdfs/_HOST@SLUICE.TEST", "dfs.data.transfer.protection=authentication"}, settings...)...)
}

func (h *secureHDFS) login(principal, keytab string) []string {
	return []string{"kerberosPrincipal = " + principal, "kerberosKeytab = " + h.Keytab(keytab)}
}

func (a *secureAgent) start(t *testing.T) {
	t.Helper()
	c := harness.Command(nil, append([]string{"agent", "-n", "a", "-f", filepath.Join(a.dir, "flume.conf"), "--data", filepath.Join(a.dir, "data"),
		"--http", "127.0.0.1:0", "--ready-json"}, a.args...)...)
	c.Env = append(os.Environ(), a.env...)
	a.Node = harness.Start(t, filepath.Join(a.dir, "stderr"), c)
	a.MustBeReady()
}

// log appends lines to the tailed file.
func (a *secureAgent) log(t *testing.T) {
	t.Helper()
	var text strings.Builder
	for range 1000 {
		line := fmt.Sprintf("%s %05d %s", a.name, a.logged, strings.Repeat("x", 200))
		a.h.lines, a.logged = append(a.h.lines, line), a.logged+1
		text.WriteString(line + "\n")
	}
	appendToFile(t, filepath.Join(a.dir, "app.log"), text.String())
}

var deliveredMetric = regexp.MustCompile(`sluice_ledger_events\{account="delivered",[^}]*\} (\d+)`)

// deliver logs more lines and waits until the sink has committed all.
func (a *secureAgent) deliver(t *testing.T) {
	t.Helper()
	a.log(t)
	harness.Until(t, "the sink has delivered every line", func() bool {
		match := deliveredMetric.FindStringSubmatch(a.Get("/metrics"))
		return match != nil && match[1] == strconv.Itoa(a.logged)
	})
}

func (a *secureAgent) run(t *testing.T) {
	t.Helper()
	a.start(t)
	a.deliver(t)
	a.Stop()
}

// backsOff logs more lines and waits until the node names cause.
func (a *secureAgent) backsOff(t *testing.T, cause string) {
	t.Helper()
	a.log(t)
	harness.Until(t, "health says "+cause, func() bool { return strings.Contains(a.Get("/readyz?verbose"), cause) })
}

// The subtests share one cluster. The last one reads what all have written.
func TestSecureHDFS(t *testing.T) {
	tier.Full(t)
	h := &secureHDFS{HDFS: peers.AsHDFS(peers.Start(t, "hdfs-secure")), root: fmt.Sprint("/t", time.Now().UnixMicro()), owners: map[string]string{}}
	h.Run(t, "dfs", "-chmod", "777", "/")
	h.Run(t, "dfs", "-Dfs.permissions.umask-mode=000", "-mkdir", h.root)

	for _, level := range []string{"authentication", "integrity", "privacy"} {
		t.Run(level, func(t *testing.T) {
			a := h.agent(t, "", "flume", h.login("flume/_HOST@SLUICE.TEST", "flume-host")...)
			a.configure(t, "hadoop.rpc.protection="+level, "dfs.data.transfer.protection="+level)
			a.run(t)
		})
	}
	t.Run("the cluster's own XML and Java's option", func(t *testing.T) {
		a := h.agent(t, "", "flume", h.login("flume", "flume")...)
		a.env = append(a.env, "HADOOP_CONF_DIR="+h.ConfDir, "KRB5_CONFIG="+a.dir+"/absent")
		a.args = []string{"-Djava.security.krb5.conf=" + h.Values["krb5conf"]}
		a.run(t)
	})
	for name, store := range map[string]string{"hdfs": h.URL, "webhdfs": h.WebURL} {
		t.Run(name, func(t *testing.T) {
			t.Run("proxy user", func(t *testing.T) {
				h.agent(t, store, "alice", append(h.login("flume@SLUICE.TEST", "flume"), "proxyUser = alice")...).run(t)
			})
			t.Run("another realm", func(t *testing.T) {
				h.agent(t, store, "visitor", h.login("visitor@OTHER.TEST", "visitor")...).run(t)
			})
			t.Run("wrong keytab", func(t *testing.T) { h.testWrongKeytab(t, store, name) })
			t.Run("KDC down", func(t *testing.T) { h.testKDCDown(t, store) })
			t.Run("ticket cache", func(t *testing.T) { h.testTicketCache(t, store) })
		})
	}
	t.Run("refusals", h.testRefusals)
	t.Run("short ticket", h.testShortTicket)
	t.Run("Hadoop reads each line once", h.testReadBack)
}

func (h *secureHDFS) testWrongKeytab(t *testing.T, store, user string) {
	user += strings.TrimPrefix(h.root, "/")
	addUserWithStaleKeytab(t, h.Peer, user)
	a := h.agent(t, store, user, h.login(user, user)...)
	a.start(t)
	a.backsOff(t, "the keytab's key is wrong or out of date")
	h.KAdmin(t, "ktadd", "-k", h.Keytab(user), user)
	a.deliver(t)
	a.Stop()
}

func (h *secureHDFS) testTicketCache(t *testing.T, store string) {
	a := h.agent(t, store, "flume")
	h.KInit(t, "-c", a.dir+"/cache", "-l", "1s", "-kt", h.Keytab("flume"), "flume")
	time.Sleep(2 * time.Second)
	a.start(t)
	a.backsOff(t, "expired at")
	h.KInit(t, "-c", a.dir+"/cache", "-kt", h.Keytab("flume"), "flume")
	a.deliver(t)
	a.Stop()
}

func (h *secureHDFS) testRefusals(t *testing.T) {
	for cause, c := range map[string]struct{ properties, settings []string }{
		"is not allowed to impersonate bob":       {append(h.login("short", "short"), "proxyUser = bob"), nil},
		"dfs.namenode.kerberos.principal expects": {h.login("flume", "flume"), []string{"dfs.namenode.kerberos.principal=nn/localhost@SLUICE.TEST"}},
		"set hdfs.kerberosPrincipal":              {nil, []string{"hadoop.security.authentication=simple"}},
		"dfs.data.transfer.protection":            {h.login("flume", "flume"), []string{"dfs.data.transfer.protection= "}},
	} {
		t.Run(cause, func(t *testing.T) {
			defer func(written int) { h.lines = h.lines[:written] }(len(h.lines))
			a := h.agent(t, "", "", c.properties...)
			a.configure(t, c.settings...)
			a.start(t)
			a.backsOff(t, cause)
			a.Stop()
		})
	}
}

// Tickets of the principal short live 8 s. An open connection needs none, so the NameNode restarts.
func (h *secureHDFS) testShortTicket(t *testing.T) {
	agents := []*secureAgent{h.agent(t, h.URL, "short", h.login("short", "short")...), h.agent(t, h.WebURL, "short", h.login("short", "short")...)}
	for _, a := range agents {
		a.start(t)
		a.deliver(t)
	}
	time.Sleep(9 * time.Second)
	logins := func() int {
		log, _ := os.ReadFile(filepath.Join(h.Dir, "kdc.log"))
		return len(regexp.MustCompile(`AS_REQ .* ISSUE: .* short@`).FindAll(log, -1))
	}
	before := logins()
	h.Kill(t, "nn")
	h.Restart(t, "nn")
	harness.Until(t, "the NameNode is back", func() bool { _, err := h.Try("dfsadmin", "-safemode", "wait"); return err == nil })
	for _, a := range agents {
		a.deliver(t)
		a.Stop()
	}
	if logins() == before {
		t.Error("the KDC saw no new login")
	}
}

func (h *secureHDFS) testKDCDown(t *testing.T, store string) {
	a := h.agent(t, store, "flume", h.login("flume", "flume")...)
	h.Kill(t, "kdc")
	a.start(t)
	a.backsOff(t, "no KDC of realm SLUICE.TEST is reachable")
	h.Restart(t, "kdc")
	a.deliver(t)
	a.Stop()
}

func (h *secureHDFS) testReadBack(t *testing.T) {
	got := strings.Split(strings.TrimSuffix(string(h.Run(t, "dfs", "-cat", h.root+"/*/*")), "\n"), "\n")
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(slices.Values(h.lines))) {
		t.Errorf("Hadoop read %d lines, want the %d that were logged, each once", len(got), len(h.lines))
	}
	for line := range strings.Lines(string(h.Run(t, "dfs", "-ls", "-R", h.root))) {
		fields := strings.Fields(line)
		owner, name := fields[2], fields[len(fields)-1]
		want := h.owners[strings.Split(name, "/")[2]]
		if want != "" && (owner != want || strings.HasSuffix(name, ".tmp")) {
			t.Errorf("%s belongs to %s, want only closed files of %s", name, owner, want)
		}
	}
}

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/remoteconf"
)

func TestAgentTakesFlumesWaysOfNamingFiles(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "conf", "flume.conf"), "")
	writeFile(t, filepath.Join(dir, "here.conf"), "")
	for _, c := range []struct {
		name  string
		flags remoteconf.Location
		want  []string
	}{
		{"-f", remoteconf.Location{Files: []string{filepath.Join(dir, "here.conf")}}, []string{filepath.Join(dir, "here.conf")}},
		{"-f twice", remoteconf.Location{Files: []string{"a", "b"}}, []string{"a", "b"}},
		{"-c and a name in it", remoteconf.Location{Files: []string{"flume.conf"}, ConfDir: filepath.Join(dir, "conf")}, []string{filepath.Join(dir, "conf", "flume.conf")}},
		{"-u wins over -f", remoteconf.Location{Files: []string{"a"}, URIs: []string{"file:/x/y.conf", "file:///z.conf"}}, []string{"/x/y.conf", "/z.conf"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got, err := c.flags.LocalPaths(); err != nil || !slices.Equal(got, c.want) {
				t.Errorf("got %v, %v; want %v", got, err, c.want)
			}
		})
	}
}

func TestAgentRefusesWhatWouldRunSomethingElse(t *testing.T) {
	for args, want := range map[string]string{
		"agent":                           "want -n NAME",
		"agent -n a1":                     "want -f FILE",
		"agent -n a1 -u ftp://h/f.conf":   "want an http:",
		"agent -n a1 -u classpath:f.conf": "with -c",
		"agent -n a1 -z host:x":           "HOST:PORT",
		"agent -n a1 --conf-provider=C":   "want -f FILE",
		"agent -n a1 -f x -a C":           "--conf-user",
		"agent -n a1 -f x -i -1":          "at least 1 second",
		"agent -n a1 --conf- x":           "ambiguous",
	} {
		var out, errs bytes.Buffer
		if code := run(strings.Fields(args), &out, &errs); code != cli.ExitUsage || !strings.Contains(errs.String(), want) {
			t.Errorf("sluice %s: exit %d, %s; want %d and %q", args, code, &errs, cli.ExitUsage, want)
		}
	}
}

func TestTLSGoesByJavasSystemProperties(t *testing.T) {
	conf, keystore := filepath.Join(t.TempDir(), "flume.conf"), "../../actors/source/testdata/keystores/java.p12"
	writeFile(t, conf, `a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = avro
a1.sources.r1.bind = 127.0.0.1
a1.sources.r1.port = 4141
a1.sources.r1.ssl = true
a1.sources.r1.channels = c1
a1.channels.c1.type = memory
a1.sinks.k1.type = http
a1.sinks.k1.endpoint = https://127.0.0.1:4142/
a1.sinks.k1.channel = c1
`)
	for properties, want := range map[string]string{
		"": "keystore: is missing",
		"-Djavax.net.ssl.keyStore=" + keystore + " -Djavax.net.ssl.keyStorePassword=changeit":                              "0 errors",
		"-Djavax.net.ssl.keyStore=" + keystore + " -Djavax.net.ssl.keyStorePassword=changeit -Djavax.net.ssl.trustStore=/": "k1: truststore",
	} {
		var out bytes.Buffer
		run(strings.Fields("validate "+properties+" "+conf), &out, &out)
		if !strings.Contains(out.String(), want) {
			t.Errorf("validate %s: %s; want %q", properties, &out, want)
		}
	}
}

func TestADryRunSaysWhatWouldRunAndRunsNothing(t *testing.T) {
	dir := t.TempDir()
	conf, store := filepath.Join(dir, "flume.conf"), filepath.Join(dir, "store")
	const text = `a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = exec
a1.sources.r1.command = touch ran
a1.sources.r1.channels = c1
a1.channels.c1.type = file
a1.sinks.k1.type = null
a1.sinks.k1.channel = `
	for channel, want := range map[string]struct {
		code int
		says []string
	}{
		"c1": {0, []string{"r1", "c1", "k1", "0 errors, 0 warnings, 1 note; would run: a1", store}},
		"c2": {cli.ExitConfig, []string{"SL0112"}},
	} {
		writeFile(t, conf, text+channel)
		var out bytes.Buffer
		if code := run([]string{"agent", "-n", "a1", "-f", conf, "--data", store, "-d"}, &out, &out); code != want.code {
			t.Errorf("channel %s: exit %d, want %d", channel, code, want.code)
		}
		for _, says := range want.says {
			if !strings.Contains(out.String(), says) {
				t.Errorf("channel %s: got\n%s\nwant %q", channel, &out, says)
			}
		}
	}
	if _, err := os.Stat(store); !os.IsNotExist(err) {
		t.Errorf("there is a store after a dry run: %v", err)
	}
}

// Flume has the directory of -c on its classpath, where Hadoop looks for its own files.
func TestAnAgentDoesNotWriteToTheDiskWhatItsConfigurationPutsOnHDFS(t *testing.T) {
	t.Setenv("HADOOP_CONF_DIR", "")
	t.Setenv("FLUME_CONF_DIR", "")
	dir := t.TempDir()
	conf := filepath.Join(dir, "conf")
	writeFile(t, filepath.Join(conf, "core-site.xml"),
		"<configuration><property><name>fs.defaultFS</name><value>viewfs://cluster</value></property></configuration>")
	writeFile(t, filepath.Join(conf, "flume.conf"), `a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = seq
a1.sources.r1.channels = c1
a1.channels.c1.type = memory
a1.sinks.k1.type = hdfs
a1.sinks.k1.hdfs.path = `+dir+`
a1.sinks.k1.channel = c1
`)
	var out bytes.Buffer
	code := run([]string{"agent", "-n", "a1", "-c", conf, "-f", "flume.conf", "--data", filepath.Join(dir, "store"), "-d"}, &out, &out)
	if code != cli.ExitConfig || !strings.Contains(out.String(), "viewfs://cluster") {
		t.Errorf("exit %d, want %d and that the path is on viewfs://cluster:\n%s", code, cli.ExitConfig, &out)
	}
}

func TestASystemPropertyMayHoldAnything(t *testing.T) {
	got, err := cli.ParseProperties([]string{"a=b=c", "alone", "empty="})
	if err != nil || got["a"] != "b=c" || len(got) != 3 {
		t.Errorf("got %q, %v; want a to be b=c, and alone and empty to be there", got, err)
	}
}

package agent

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// example is how one file of the examples is run: its agent, and what is sent
// to it beside the files that lie ready.
type example struct {
	agent string
	send  func(port string) error
	quiet bool // nothing is expected to come
	alone bool // what it talks to is not there: it starts, waits and stops
	kafka bool // its topics are served by the agent's own process
}

func post(port string) error {
	body := `[{"headers":{"shop":"berlin"},"body":"one"},{"headers":{"shop":"paris"},"body":"two"}]`
	resp, err := http.Post("http://127.0.0.1:"+port+"/", "application/json", bytes.NewReader([]byte(body)))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("answered %s", resp.Status)
	}
	return nil
}

func write(network, text string) func(string) error {
	return func(port string) error {
		c, err := net.Dial(network, "127.0.0.1:"+port)
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.Write([]byte(text))
		return err
	}
}

var runs = map[string]example{
	"article.conf":         {agent: "agent"},
	"avro.conf":            {agent: "web", alone: true, quiet: true},
	"cluster.yaml":         {agent: "web", kafka: true},
	"collector.conf":       {agent: "collector", quiet: true},
	"demo.conf":            {agent: "a1"},
	"elasticsearch.conf":   {agent: "search", alone: true, quiet: true},
	"exec.conf":            {agent: "app"},
	"failover.conf":        {agent: "a1"},
	"failover.yaml":        {agent: "a1"},
	"hdfs.conf":            {agent: "web", alone: true, quiet: true},
	"hdfs-kerberos.conf":   {agent: "web", alone: true, quiet: true},
	"hbase.conf":           {agent: "web", alone: true, quiet: true},
	"http.conf":            {agent: "in", send: post},
	"http.yaml":            {agent: "in", send: post},
	"httpsink.conf":        {agent: "push", alone: true, quiet: true},
	"interceptors.conf":    {agent: "app"},
	"journald.conf":        {agent: "host", alone: true, quiet: true},
	"kafka.conf":           {agent: "a1", kafka: true},
	"kafkachannel.conf":    {agent: "a1", kafka: true},
	"lake.yaml":            {agent: "lake", alone: true, quiet: true},
	"netcat.conf":          {agent: "a1", send: write("tcp", "one\ntwo\n")},
	"orders.yaml":          {agent: "shop", kafka: true},
	"otlp.conf":            {agent: "relay", alone: true, quiet: true},
	"parquet.conf":         {agent: "a1"},
	"parse.conf":           {agent: "web"},
	"replay.conf":          {agent: "a1", kafka: true, alone: true, quiet: true},
	"s3.conf":              {agent: "web", alone: true, quiet: true},
	"seq.conf":             {agent: "a1"},
	"sequencefile.conf":    {agent: "a1", quiet: true}, // wants Avro files
	"shop.conf":            {agent: "shop", alone: true, quiet: true},
	"legacy-channels.conf": {agent: "a1"},
	"spillablememory.conf": {agent: "a1"},
	"spooldir.conf":        {agent: "inbox"},
	"sql.conf":             {agent: "shop", alone: true, quiet: true},
	"stress.conf":          {agent: "bench"},
	"syslog.conf":          {agent: "rack", send: write("tcp", "<134>Nov 22 12:00:00 web01 app: hello\n")},
	"table-ecs.yaml":       {agent: "ecs"},
	"table-nginx.yaml":     {agent: "nginx"},
	"table-spring.yaml":    {agent: "spring"},
	"taildir.conf":         {agent: "web"},
	"taildir.yaml":         {agent: "web"},
	"thrift.conf":          {agent: "relay", alone: true, quiet: true},
}

// What users copy runs, also with Flume's defects: it becomes ready, delivers
// what there is, and stops. The examples leave no kind out.
func TestEveryExampleRuns(t *testing.T) {
	tier.Long(t)
	files, err := filepath.Glob(harness.Examples + "/*.*")
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	for _, file := range files {
		name := filepath.Base(file)
		if ext := filepath.Ext(name); ext != ".conf" && ext != ".yaml" {
			continue
		}
		seen++
		for _, compat := range []string{"", "flume"} {
			t.Run(name+"/compat="+compat, func(t *testing.T) {
				t.Parallel()
				runExample(t, file, compat)
			})
		}
	}
	if seen != len(runs) {
		t.Errorf("%d examples, %d are known", seen, len(runs))
	}
}

func runExample(t *testing.T, file, compat string) {
	name := filepath.Base(file)
	e, known := runs[name]
	if !known {
		t.Fatalf("nobody says how %s is run: give it a line", name)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	dir := harness.WorkDir(t)
	moved, port := harness.Here(t, dir, string(text))
	conf := filepath.Join(dir, name)
	harness.WriteFile(t, conf, moved)
	c := harness.Command(nil, "agent", "-n", e.agent, "-f", conf, "-Ddemo.dir="+dir, "--data", filepath.Join(dir, "data"),
		"--http", "127.0.0.1:0", "--ready-json", "--compat", compat)
	if e.kafka {
		c.Args = append(c.Args, "--kafka", "127.0.0.1:"+port, "--auto-create-topics")
	}
	c.Env = append(os.Environ(), "USER=someone", "HOME="+dir, "STATE="+dir+"/var/lib/sluice")
	// No example may reach a real bucket with the keys of whoever runs the test.
	c.Env = append(c.Env, "AWS_ENDPOINT_URL_S3=http://"+harness.FreeAddr(t), "AWS_ACCESS_KEY_ID=example", "AWS_SECRET_ACCESS_KEY=example")
	n := harness.Start(t, filepath.Join(dir, "stderr"), c)
	n.MustBeReady()
	if e.send != nil {
		if err := e.send(port); err != nil {
			t.Errorf("sent when ready: %v", err)
		}
	}
	if !e.quiet {
		delivered := regexp.MustCompile(`sluice_ledger_events\{account="delivered",[^}]*\} [1-9]`)
		harness.Until(t, "something is delivered", func() bool { return delivered.MatchString(n.Get("/metrics")) })
	}
	if !e.alone {
		n.UntilReady() // a component probes its peer at intervals
	}
	n.Stop()
}

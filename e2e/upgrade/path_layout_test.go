package upgrade

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// The source and the channel store nothing, so the agent leaves the least trace.
const datedConf = `AGENT.sources = r
AGENT.channels = c
AGENT.sinks = k
AGENT.sources.r.type = http
AGENT.sources.r.bind = HOST
AGENT.sources.r.port = PORT
AGENT.sources.r.channels = c
AGENT.channels.c.type = memory
AGENT.sinks.k.type = hdfs
AGENT.sinks.k.channel = c
AGENT.sinks.k.hdfs.fileType = DataStream
AGENT.sinks.k.hdfs.path = file://DIR/out/%{day}
`

func TestAnAgentOfTheReleaseKeepsItsFolderLayout(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const flat, nested = "2027_01_02", "2027/01/02"
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) {
		d := from.Data(t, "dated-folders")
		dir, addr, in := d.Dir, d.Addr(), d.Path
		expect := func(step, folder string, wrap []string, data, agent, more string) {
			t.Helper()
			host, port, _ := strings.Cut(addr, ":")
			conf := strings.NewReplacer("AGENT", agent, "HOST", host, "PORT", port, "DIR", dir).Replace(datedConf + more)
			harness.Must(t, os.WriteFile(in("a.conf"), []byte(conf), 0o600))
			args := []string{"agent", "-n", agent, "-f", in("a.conf"), "--data", in(data), "--http", "127.0.0.1:0", "--ready-json"}
			n := harness.Start(t, in(step+".stderr"), harness.Command(wrap, args...))
			n.MustBeReady()
			event := fmt.Sprintf(`[{"headers": {"day": %q}, "body": %q}]`, nested, step)
			response, err := http.Post("http://"+addr, "application/json", strings.NewReader(event))
			harness.Must(t, err)
			harness.Must(t, response.Body.Close())
			n.Stop()

			files, _ := filepath.Glob(in("out/" + folder + "/*"))
			if lines := harness.LinesOfFiles(t, files...); !slices.Contains(lines, step+"\n") {
				t.Fatalf("%s: %s has only %q", step, folder, lines)
			}
			log, err := os.ReadFile(in(step + ".stderr"))
			harness.Must(t, err)
			if warned := strings.Contains(string(log), "keeping the folder layout"); warned != (wrap == nil && folder == flat) {
				t.Errorf("%s: warned is %t:\n%s", step, warned, log)
			}
		}
		restore := func(data, as string) {
			harness.ExpectExit(t, 0, "", "backup", in(data), in(as+".backup"))
			harness.ExpectExit(t, 0, "", "restore", in(as+".backup"), in(as))
		}
		kept := flat
		if from.Number >= harness.SixthRelease {
			kept = nested
		}
		d.Written(nil, func(released []string) { expect("release", kept, released, "old", "a", "") })
		restore("old", "early")
		expect("upgraded", kept, nil, "old", "a", "")
		expect("renamed", kept, nil, "old", "b", "")
		restore("old", "late")
		expect("restored-early", kept, nil, "early", "a", "")
		expect("restored-late", kept, nil, "late", "b", "")
		expect("chosen", nested, nil, "old", "b", "AGENT.sinks.k.pathHeaderAllowSlash = true\n")
		expect("new", nested, nil, "new", "a", "")
		restore("new", "copy")
		expect("new-restored", nested, nil, "copy", "a", "")
	})
}

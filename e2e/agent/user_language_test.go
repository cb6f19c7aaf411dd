package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

const namedDirectories = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = seq
a.sources.r.totalEvents = 1
a.sources.r.channels = c
a.sources.r.interceptors = i
a.sources.r.interceptors.i.type = static
a.sources.r.interceptors.i.key = timestamp
a.sources.r.interceptors.i.value = 1715263200000
a.channels.c.type = memory
a.sinks.k.type = hdfs
a.sinks.k.hdfs.path = file://%s/%%a-%%A-%%b-%%B-%%p
a.sinks.k.channel = c
`

func TestUserLanguageNamesDaysAndMonthsInPaths(t *testing.T) {
	options := []string{"-Duser.language=de", "-Duser.timezone=UTC"}
	for name, run := range map[string]func(t *testing.T, conf string){
		"sluice": func(t *testing.T, conf string) {
			harness.Launch(t, filepath.Dir(conf), append(options, "-f", conf)...).MustBeReady()
		},
		"Flume": func(t *testing.T, conf string) {
			flume := peers.InstallFlume(t)
			flume.AddJars(t, "hadoop", filepath.Join(peers.Home(t, "hdfs"), "jars"))
			flume.Start(t, "a", conf, options...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := harness.WorkDir(t)
			conf, out := filepath.Join(dir, "a.conf"), filepath.Join(dir, "out")
			harness.Must(t, os.WriteFile(conf, fmt.Appendf(nil, namedDirectories, out), 0o600))
			run(t, conf)
			var made []os.DirEntry
			harness.Until(t, "a directory is made", func() bool { made, _ = os.ReadDir(out); return len(made) > 0 })
			if got, want := made[0].Name(), "Do.-Donnerstag-Mai-Mai-PM"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

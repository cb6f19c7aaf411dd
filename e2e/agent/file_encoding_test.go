package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// gbkFilter keeps the lines with 错误 and gives them the header key=北.
const gbkFilter = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = TAILDIR
a.sources.r.positionFile = @/positions.json
a.sources.r.filegroups = f
a.sources.r.filegroups.f = @/app.log
a.sources.r.channels = c
a.sources.r.interceptors = errors site
a.sources.r.interceptors.errors.type = regex_filter
a.sources.r.interceptors.errors.regex = \u9519\u8bef
a.sources.r.interceptors.site.type = static
a.sources.r.interceptors.site.value = \u5317
a.channels.c.type = memory
a.sinks.k.type = file_roll
a.sinks.k.sink.directory = @/out
a.sinks.k.sink.rollInterval = 0
a.sinks.k.sink.serializer = header_and_text
a.sinks.k.channel = c
`

func TestFileEncodingIsTheCharsetOfFiltersAndHeaders(t *testing.T) {
	const option = "-Dfile.encoding=GBK"
	for name, run := range map[string]func(t *testing.T, conf string){
		"sluice": func(t *testing.T, conf string) {
			harness.Launch(t, filepath.Dir(conf), "-f", conf, option).MustBeReady()
		},
		"Flume": func(t *testing.T, conf string) { peers.InstallFlume(t).Start(t, "a", conf, option) },
	} {
		t.Run(name, func(t *testing.T) {
			const failure, want = "\xb4\xed\xce\xf3\n", "{key=\xb1\xb1} \xb4\xed\xce\xf3\n"
			dir := harness.WorkDir(t)
			conf, out := filepath.Join(dir, "a.conf"), filepath.Join(dir, "out")
			harness.Must(t, os.Mkdir(out, 0o700))
			harness.Must(t, os.WriteFile(conf, []byte(strings.ReplaceAll(gbkFilter, "@", dir)), 0o600))
			harness.Must(t, os.WriteFile(filepath.Join(dir, "app.log"), []byte("ok\n"+failure), 0o600))
			run(t, conf)
			harness.Until(t, "a line is delivered", func() bool { return harness.BytesIn(out) > 0 })
			files, _ := filepath.Glob(filepath.Join(out, "*"))
			if got, err := os.ReadFile(files[0]); err != nil || string(got) != want {
				t.Errorf("got %q, %v; want %q", got, err, want)
			}
		})
	}
}

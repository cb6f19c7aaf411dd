package daemon_test

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
)

const mappedConf = `a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = seq
a1.sources.r1.totalEvents = 3
a1.sources.r1.channels = c1
a1.sources.r1.interceptors = i1
a1.sources.r1.interceptors.i1.type = com.example.Check$Builder
a1.channels.c1.type = memory
a1.sinks.k1.type = null
a1.sinks.k1.channel = c1
`

func writeMapping(t *testing.T, conf, typ string) {
	t.Helper()
	if err := os.WriteFile(conf+".mapping", []byte("check.class = com.example.Check$Builder\ncheck.type = "+typ), 0o600); err != nil {
		t.Fatal(err)
	}
}

// replacements is a log that passes on what each logged class is replaced by.
type replacements chan string

func (r replacements) Write(line []byte) (int, error) {
	if _, rest, ok := strings.Cut(string(line), "com.example.Check$Builder is replaced by "); ok {
		typ, _, _ := strings.Cut(rest, `"`)
		r <- typ
	}
	return len(line), nil
}

func mappedOptions(t *testing.T) (o daemon.Options, conf string, logged replacements) {
	o, conf, logged = options(t), writeFile(t, "flume.conf", mappedConf), make(replacements, 16)
	o.Log = slog.New(slog.NewTextHandler(logged, nil))
	writeMapping(t, conf, "json")
	return o, conf, logged
}

func TestADeployedDefinitionKeepsItsMapping(t *testing.T) {
	o, conf, logged := mappedOptions(t)
	def, err := deploy.ReadDefinition(deploy.Definition{}, conf)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(conf + ".mapping"); err != nil {
		t.Fatal(err)
	}
	d := start(t, o)
	if _, err := api(t, d).Deploy(t.Context(), def); err != nil {
		t.Fatal(err)
	}
	expect(t, logged, "json")
	until(t, "the numbers are dead letters", func() bool {
		a := d.Status().Agents[0]
		return a.Ledger.DeadLettered == 3 && a.Ledger.Unaccounted == 0 && a.Sources[0].DeadLetters["interceptor i1"] == 3
	})
	if err := d.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	start(t, o)
	expect(t, logged, "json")
}

func TestAChangedMappingIsReloaded(t *testing.T) {
	tier.Medium(t)
	o, conf, logged := mappedOptions(t)
	o.Files, o.PollInterval = []string{conf}, time.Minute
	start(t, o)
	expect(t, logged, "json")
	writeMapping(t, conf, "timestamp")
	expect(t, logged, "timestamp")
}

package daemon_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	sourceapi "github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/runtime/component"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/sluicetest"
)

func TestAnEmbeddersBrokerConfigsAreChecked(t *testing.T) {
	for name, value := range map[string]string{"message.max.bytes": "1MB", "compression.type": "ZSTD", "log.retention.ms": "1h"} {
		o := options(t)
		o.Config.Kafka.Configs = map[string]string{name: value}
		if _, err := daemon.Start(t.Context(), o); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("with %s=%s: got %v, want an error that names it", name, value, err)
		}
	}

	var log strings.Builder // read after the stop
	o := options(t)
	o.Log = slog.New(slog.NewTextHandler(&log, nil))
	o.Config.Kafka.Configs = map[string]string{"mesage.max.bytes": "1", "num.partitions": "4", "log.retention.ms": "1000"}
	d, err := daemon.Start(t.Context(), o)
	must(t, err)
	must(t, d.Stop(t.Context()))
	if want := `configs="[mesage.max.bytes num.partitions]"`; !strings.Contains(log.String(), want) {
		t.Errorf("the log has no warning with %s:\n%s", want, &log)
	}
}

// sourceFunc is a source whose values cannot be compared.
type sourceFunc func(context.Context, sourceapi.Out) error

func (f sourceFunc) Run(ctx context.Context, out sourceapi.Out) error { return f(ctx, out) }
func (sourceFunc) Settled(sourceapi.Checkpoint)                       {}

func TestACustomSourceNeedNotBeComparable(t *testing.T) {
	idle := component.SourceKind(wordsKind, func(component.Settings, sourceapi.Env) (sourceapi.Source, error) {
		return sourceFunc(func(ctx context.Context, _ sourceapi.Out) error {
			<-ctx.Done()
			return nil
		}), nil
	})
	c := sluicetest.Start(t, sluicetest.Configure(func(o *daemon.Options) {
		o.Kinds = []component.Kind{idle, upperKind, chanKind(nil)}
		o.Definitions = []deploy.Definition{inline("flume.conf", flumeConf)}
	}))
	if source := c.Daemon(1).Status().Agents[0].Sources[0]; source.State != "RUNNING" || source.Restarts > 0 {
		t.Errorf("the source is %+v, want it running without a restart", source.Part)
	}
}

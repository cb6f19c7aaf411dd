package agent

import (
	"context"
	"errors"
	"log/slog"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/topologies"
)

// JavaFilter starts a config filter that is a Java class, for flume.Options.JavaFilter.
func JavaFilter(name string, s topologies.Settings) (lookup func(key string) (string, error), stop func(), err error) {
	// What a filter prints may be the secret that it looks up.
	config, err := jvm.ConfigFor(s, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, nil, err
	}
	ctx := context.Background() // config.Timeout bounds each call
	process, err := jvm.Start(ctx, config)
	if err != nil {
		return nil, nil, err
	}
	filter, err := process.New(ctx, "Filter", func(e *jvm.Encoder) { e.Component(s); e.Text(name) }, nil)
	if err != nil {
		process.Kill()
		return nil, nil, err
	}
	return func(key string) (value string, err error) {
		found := false
		err = filter.Call(ctx, 0, func(e *jvm.Encoder) { e.Text(key) }, func(d *jvm.Decoder) { found, value = d.Bool(), d.Text() })
		if err == nil && !found {
			err = errors.New("the filter has no such key")
		}
		return value, err
	}, process.Close, nil
}

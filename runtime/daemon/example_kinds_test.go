package daemon_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicehq/sluice/runtime/component"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

const flumeConf = `
a1.sources = r1
a1.channels = c1
a1.sinks = k1

a1.sources.r1.type = com.example.WordSource
a1.sources.r1.text = hello embedded world
a1.sources.r1.interceptors = i1
a1.sources.r1.interceptors.i1.type = upper
a1.sources.r1.channels = c1

a1.channels.c1.type = file

a1.sinks.k1.type = chan
a1.sinks.k1.prefix = got:
a1.sinks.k1.channel = c1
`

// A source, an interceptor and a sink of the program's own, used in a flume.conf.
func Example_customKinds() {
	dir, err := os.MkdirTemp("", "sluice-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	conf := filepath.Join(dir, "flume.conf")
	if err := os.WriteFile(conf, []byte(flumeConf), 0o600); err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	events := make(chan string)
	settings := config.Default()
	settings.Dir = filepath.Join(dir, "data")
	d, err := daemon.Start(ctx, daemon.Options{
		Config: settings,
		Files:  []string{conf},
		Kinds:  []component.Kind{wordsKind, upperKind, chanKind(events)},
	})
	if err != nil {
		log.Fatal(err)
	}
	for range 3 {
		fmt.Println(<-events)
	}
	if err := d.Stop(ctx); err != nil {
		log.Fatal(err)
	}
	// Output:
	// got:HELLO
	// got:EMBEDDED
	// got:WORLD
}

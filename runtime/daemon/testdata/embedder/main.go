// Command embedder runs a broker in the directory given, and prints its address.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"example.com/embedder/early"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

func main() {
	early.Trace("main")
	settings := config.Default()
	settings.Dir, settings.Kafka.Listen, settings.Kafka.AutoCreateTopics = os.Args[1], "127.0.0.1:0", true
	settings.Kafka.NumPartitions = 1
	err := daemon.Run(context.Background(), daemon.Options{
		Config:  settings,
		OnReady: func(d *daemon.Daemon) { fmt.Println(d.Node().KafkaAddr()) },
	})
	log.Fatal(err)
}

// Command start-kafka runs a command against the image, started by Testcontainers for Go.
package main

import (
	"context"
	"log"
	"os"
	"os/exec"

	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	container, err := kafka.Run(ctx, "sluice:8.0.0")
	if err != nil {
		return err
	}
	defer func() { _ = container.Terminate(ctx) }()
	brokers, err := container.Brokers(ctx)
	if err != nil {
		return err
	}
	return runTests(brokers[0])
}

func runTests(bootstrapServers string) error {
	cmd := exec.Command(os.Args[1], append(os.Args[2:], bootstrapServers)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}

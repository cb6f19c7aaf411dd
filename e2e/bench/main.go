// Bench measures sluice beside Flume, Kafka and other peers. README.md tells how.
//
//	go run ./e2e/bench [flags] ROW...
package main

import "github.com/sluicehq/sluice/e2e/bench/internal/beside"

func main() { beside.Main("bench") }

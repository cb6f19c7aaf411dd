// Vskafka is go run ./e2e/bench, with Kafka's rows where none is named.
package main

import "github.com/sluicehq/sluice/e2e/bench/internal/beside"

func main() { beside.Main("vskafka", "kafka") }

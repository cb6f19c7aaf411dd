package kafka

import (
	"strconv"

	"github.com/sluicehq/sluice/actors/broker"
)

// staticInt is a number that the node was started with, or else otherwise.
func staticInt(b *broker.Broker, name string, otherwise int) int {
	if b != nil {
		if n, err := strconv.Atoi(b.Settings().Configs[name]); err == nil {
			return n
		}
	}
	return otherwise
}

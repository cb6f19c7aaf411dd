package topicreader

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Topics is for checkpoint.Topics.
func (s *Session) Topics() (names []string) {
	for _, from := range s.slots.Load().sources {
		names = append(names, from.topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Compacted is for checkpoint.Topics.
func (s *Session) Compacted(ctx context.Context, topic string) (bool, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	all, err := kadm.NewClient(s.client).DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return false, err
	}
	described, err := all.On(topic, func(c *kadm.ResourceConfig) error { return c.Err })
	return slices.ContainsFunc(described.Configs, func(c kadm.Config) bool {
		return c.Key == "cleanup.policy" && strings.Contains(c.MaybeValue(), "compact")
	}), err
}

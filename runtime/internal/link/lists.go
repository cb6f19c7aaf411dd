package link

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/coordwait"
	"github.com/sluicehq/sluice/internal/nullable"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

// listWait is how long a list waits for a coordinator, as long as the source's client repeats a request.
const listWait = 3 * time.Second

// groups lists those in one of states, or in any. With an error they may not be all.
func (c *cluster) groups(ctx context.Context, states ...string) (kadm.ListedGroups, error) {
	all := kadm.ListedGroups{}
	return all, c.listWhole(ctx, coordinated.OffsetsTopic, func() error {
		listed, err := coordwait.ListGroups(ctx, c.Client, kmsg.ListGroupsRequest{StatesFilter: states})
		maps.Copy(all, listed)
		return err
	})
}

// transactions is groups for transactional ids.
func (c *cluster) transactions(ctx context.Context, states ...string) (kadm.ListedTransactions, error) {
	all := kadm.ListedTransactions{}
	return all, c.listWhole(ctx, coordinated.TransactionsTopic, func() error {
		listed, err := coordwait.ListTransactions(ctx, c.Client, states...)
		maps.Copy(all, listed)
		return err
	})
}

// listWhole calls add, which asks all brokers and adds to a list, until the list has the part of
// each coordinator of an internal topic. It calls add at least once.
func (c *cluster) listWhole(ctx context.Context, topic string, add func() error) error {
	added := false
	err := coordwait.Retry(ctx, listWait, func() error {
		called := false
		call := func() error {
			added, called = true, true
			return add()
		}
		if _, unseen := c.unseen.Load(topic); !unseen {
			err := coordwait.ListWhole(ctx, c.Client, topic, call)
			if called || err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
				return err
			}
		}
		// Without the topic's leaders, a second list finds a coordinator that has moved between two
		// answers of the first. Of one that is missing only the brokers can tell.
		if err := call(); err != nil {
			return err
		}
		return call()
	})
	if !added {
		_ = add() // the others can be copied, and err says that they are not all
	}
	return err
}

// noteUnseen updates cluster.unseen from the metadata of all topics.
func (c *cluster) noteUnseen(topics []kmsg.MetadataResponseTopic) {
	for _, name := range []string{coordinated.OffsetsTopic, coordinated.TransactionsTopic} {
		if slices.ContainsFunc(topics, func(t kmsg.MetadataResponseTopic) bool { return nullable.OrEmpty(t.Topic) == name }) {
			c.unseen.Delete(name)
		} else {
			c.unseen.Store(name, true)
		}
	}
}

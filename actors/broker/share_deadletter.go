package broker

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/topologies/configs"
)

const (
	deadLetterEnable     = "errors.deadletterqueue.group.enable"
	deadLetterPrefix     = "errors.deadletterqueue.topic.name.prefix"
	deadLetterAutoCreate = "errors.deadletterqueue.auto.create.topics.enable"
)

// deadLetterTopics applies Kafka's rules for the topics that share groups may write to. The
// broker writes with no ACL check, so these keep a group's config from naming just any topic.
type deadLetterTopics struct {
	catalog  *Catalog
	progress *Progress
}

// partition implements share.Env.DeadLetterPartition.
func (d deadLetterTopics) partition(ctx context.Context, name string, source int32) (partition.ID, int, error) {
	if prefix := d.config(deadLetterPrefix); !strings.HasPrefix(name, prefix) {
		return partition.ID{}, 0, fmt.Errorf("topic %s does not begin with %q; name another, or change the broker config %s", name, prefix, deadLetterPrefix)
	}
	if _, exists := d.catalog.image().Topic(name); !exists {
		if err := d.create(ctx, name); err != nil {
			return partition.ID{}, 0, err
		}
	}
	image := d.catalog.image()
	t, exists := image.Topic(name)
	if !exists {
		return partition.ID{}, 0, fmt.Errorf("topic %s: %w", name, ErrUnknownPartition)
	}
	values := d.catalog.env.configs(image, t)
	if !strings.EqualFold(values[deadLetterEnable], "true") {
		return partition.ID{}, 0, fmt.Errorf("topic %s takes no dead letters; set its config %s=true", name, deadLetterEnable)
	}
	maxBytes, err := strconv.Atoi(values["max.message.bytes"])
	return partition.ID{Topic: name, Index: source % int32(t.Lasting())}, maxBytes, err
}

func (d deadLetterTopics) create(ctx context.Context, name string) error {
	if !strings.EqualFold(d.config(deadLetterAutoCreate), "true") {
		return fmt.Errorf("topic %s does not exist; create it with %s=true, or set the broker config %s=true", name, deadLetterEnable, deadLetterAutoCreate)
	}
	results, err := d.catalog.Controller().CreateTopics(ctx, []controller.NewTopic{{
		Name: name, Partitions: -1, Factor: -1,
		Configs: map[string]*string{deadLetterEnable: new("true"), "message.timestamp.type": new("CreateTime")},
	}}, false)
	if err := controller.FirstError(results, err); err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	return d.progress.AwaitTopics(ctx, name)
}

// config is the value of a broker config on this node.
func (d deadLetterTopics) config(name string) string {
	c, _ := configs.Broker.Find(name)
	s := d.catalog.env.Settings
	image := d.catalog.image()
	return image.Values(image.ResourceOf(s.Node), c, s.Node, s.Configs)[0].Text
}

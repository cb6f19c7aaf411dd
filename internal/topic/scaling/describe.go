package scaling

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Describe returns the histories of topics. It has none from brokers that keep none, such as Kafka's.
func Describe(ctx context.Context, client kmsg.Requestor, topics []string) (map[string]History, error) {
	return describe(ctx, client, Config, topics)
}

// DescribeOrigins is Describe with the whole Copy of each topic that has one.
func DescribeOrigins(ctx context.Context, client kmsg.Requestor, topics []string) (map[string]History, error) {
	histories, err := Describe(ctx, client, topics)
	if err != nil {
		return nil, err
	}
	copies := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return histories[topic].Copy.Created == 0 })
	whole, err := describe(ctx, client, OriginsConfig, copies)
	if err != nil {
		return nil, err
	}
	for _, topic := range copies {
		h, answered := whole[topic]
		if !answered { // the zero History would say that the topic was never scaled
			h = unknown
		}
		histories[topic] = h
	}
	return histories, nil
}

var unknown = History{Partitions: 1, Unknown: true}

func describe(ctx context.Context, client kmsg.Requestor, config string, topics []string) (map[string]History, error) {
	request, histories := kmsg.NewPtrDescribeConfigsRequest(), map[string]History{}
	if len(topics) == 0 {
		return histories, nil
	}
	for _, topic := range topics {
		request.Resources = append(request.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{config}})
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		if lacks(ctx, client, request.Key()) {
			return histories, nil
		}
		return nil, fmt.Errorf("describe the scaling of topic %s: %w", topics[0], err)
	}
	for _, r := range response.Resources {
		if kerr.IsRetriable(kerr.ErrorForCode(r.ErrorCode)) {
			histories[r.ResourceName] = unknown
		}
		for _, c := range r.Configs {
			if c.Name != config || c.Value == nil {
				continue
			}
			var h History
			if err := json.Unmarshal([]byte(*c.Value), &h); err != nil {
				return nil, fmt.Errorf("read %s of topic %s: %w", config, r.ResourceName, err)
			}
			histories[r.ResourceName] = h
		}
	}
	return histories, nil
}

// UnknownError is for a reader that cannot go on while a topic's History is Unknown.
func UnknownError(topic string) error {
	return fmt.Errorf("a broker does not know topic %s yet, so the position in it cannot be checked", topic)
}

// lacks reports whether the broker says that it has no such request.
func lacks(ctx context.Context, client kmsg.Requestor, key int16) bool {
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	return err == nil && versions.ErrorCode == 0 &&
		!slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key })
}
